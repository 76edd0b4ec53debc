#!/bin/sh
# Runs after an installation or an upgrade. It starts, restarts and enables nothing: machines that upgrade by themselves
# could otherwise restart a majority of the nodes at once.
set -e

# dpkg passes "configure" and the previous version. rpm passes the number of installed versions.
case "$1" in
configure) upgrade=$2 ;;
1) upgrade= ;;
[0-9]*) upgrade=yes ;;
*) exit 0 ;;
esac

getent group understudy >/dev/null || groupadd --system understudy
getent passwd understudy >/dev/null ||
	useradd --system --gid understudy --home-dir /var/lib/understudy --no-create-home --shell /usr/sbin/nologin understudy

# systemd would create the directory at the first start, but "understudy init" may come before that.
if [ ! -e /var/lib/understudy ]; then
	install -d -m 0700 -o understudy -g understudy /var/lib/understudy
fi

if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
fi

if [ -n "$upgrade" ]; then
	cat <<-END
		Understudy was not restarted. A running node keeps its old version until you run
		"systemctl restart understudy". Restart one node at a time, and wait for
		"understudy ready --wait 10m" before the next.
	END
else
	cat <<-END
		Understudy is installed, but not started. To run a single node for applications on 127.0.0.1:6379:
		  sudo sed -i '/^#UNDERSTUDY_ADVERTISE_STANDALONE/s/#//' /etc/understudy/understudy.env
		  sudo -u understudy understudy init --data-dir /var/lib/understudy --replication-factor 1
		  sudo systemctl enable --now understudy
		Do not run init on a machine that is to join a cluster, or that already has data.
		Before you add nodes, see /usr/share/doc/understudy/docs/operate/install.md.
	END
fi
