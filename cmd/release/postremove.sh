#!/bin/sh
# Even a purge keeps the data, the backups, the archive and the user who owns them.
set -e

case "$1" in
remove | 0) ;; # from dpkg, or from rpm
*) exit 0 ;;
esac

if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
fi
for directory in /var/lib/understudy /var/lib/understudy-backups /var/lib/understudy-archive; do
	if [ -d $directory ]; then
		echo "Understudy has kept $directory. Delete it if you no longer need the data."
	fi
done
