#!/bin/sh
# Stops and disables the services when the package is removed, but not when it is upgraded.
set -e

case "$1" in
remove | 0) ;; # from dpkg, or from rpm
*) exit 0 ;;
esac

if [ -d /run/systemd/system ]; then
	systemctl stop understudy-archive.service understudy-backup.timer understudy-backup.service understudy.service || true
fi
if command -v systemctl >/dev/null; then
	systemctl --no-reload --quiet disable understudy-archive.service understudy-backup.timer understudy.service || true
fi
