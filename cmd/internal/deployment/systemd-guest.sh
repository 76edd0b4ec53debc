#!/bin/bash
# The steps of docs/operate/install.md, in the guest of systemd.sh. The script runs once before and once after a reboot.
[[ $0 == /systemd-guest.sh && -e /understudy-1.deb ]] || { echo "this script reboots its machine; use 'make systemd'" >&2; exit 1; }
export DEBIAN_FRONTEND=noninteractive
settings=/etc/understudy/understudy.env

# step runs a function, which fails at its first failing command.
step() {
	(
		set -ex
		"$1"
	) >/tmp/step.log 2>&1
	if [[ $? == 0 ]]; then
		echo "ok      $1 (after $SECONDS s)"
		grep '^result:' /tmp/step.log
	else
		echo "FAILED  $1"
		tail -n 25 /tmp/step.log
		journalctl -u 'understudy*' -o cat -n 15
	fi
}

eventually() {
	local end=$((SECONDS + 120))
	until "$@"; do
		((SECONDS < end)) || return 1
		sleep 3
	done
}

property() { systemctl show understudy --value -p "$1"; }

use_secret() { export UNDERSTUDY_SECRET_FILE=/etc/understudy/secret REDISCLI_AUTH=$(</etc/understudy/secret); }

is_archived() { understudy archive restore /var/lib/understudy-archive /tmp/restored.rdb --at latest && grep -q "$1" /tmp/restored.rdb; }

install_on_another_disk() {
	dpkg -i /understudy-1.deb
	[[ $(property ActiveState) == inactive ]]
	echo '/dev/nvme0n2 /var/lib/understudy ext4 nofail 0 0' >>/etc/fstab
	mount /var/lib/understudy
	chown understudy: /var/lib/understudy
	sed -i '/^#UNDERSTUDY_ADVERTISE_STANDALONE/s/#//' $settings
	sudo -u understudy understudy init --data-dir /var/lib/understudy --replication-factor 1
	systemctl set-property understudy MemoryMax=512M
	systemctl enable --now understudy
	understudy ready --wait 2m
	[[ $(redis-cli set greeting hello) == OK ]]
}

back_up_and_archive() {
	systemctl enable --now understudy-archive understudy-backup.timer
	systemctl start understudy-backup
	grep -q greeting /var/lib/understudy-backups/*.rdb
	eventually is_archived greeting
}

add_the_secret_beside_the_archive() {
	head -c 24 /dev/urandom | base64 | install -m 0640 -g understudy /dev/stdin /etc/understudy/secret
	sed -i 's/^#UNDERSTUDY_SECRET_/UNDERSTUDY_SECRET_/' $settings
	use_secret
	systemctl restart understudy
	understudy ready --wait 2m
	redis-cli set protected yes
	eventually is_archived protected
}

upgrade_with_needrestart() {
	local process=$(property MainPID)
	NEEDRESTART_MODE=a apt-get install --yes /understudy-2.deb | tee /tmp/upgrade.log
	grep -A3 'being deferred' /tmp/upgrade.log | grep understudy.service
	[[ $(property MainPID) == "$process" ]]
	grep ^UNDERSTUDY_SECRET_FILE $settings
}

return_after_the_reboot() {
	understudy ready --wait 2m
	[[ $(redis-cli get greeting) == hello ]]
	redis-cli info server | grep 'understudy_version:.*0\.0\.2'
	systemctl is-active understudy-backup.timer
	redis-cli set rebooted yes
	eventually is_archived rebooted
}

stay_within_memory_max() {
	local process=$(property MainPID) group=/sys/fs/cgroup/system.slice/understudy.service
	systemctl stop understudy-archive
	[[ $(<$group/memory.max) == $((512 << 20)) ]]
	redis-benchmark -a "$REDISCLI_AUTH" -q -t set -d 100000 -r 1700 -n 6000 -c 20 >/dev/null
	redis-benchmark -a "$REDISCLI_AUTH" -q -t set -d 100000 -r 100000 -n 6000 -c 20 2>&1 | grep -ao 'OOM command'
	[[ $(property MainPID) == "$process" && $(redis-cli get greeting) == hello ]]
	grep -x 'oom_kill 0' $group/memory.events
	echo "result: $(grep VmHWM "/proc/$process/status")"
}

purge() {
	dpkg --purge understudy
	[[ $(property MainPID) == 0 && ! -e $settings && ! -e /usr/bin/understudy && ! -e /etc/needrestart/conf.d/understudy.conf ]]
	[[ -z $(find /etc/systemd/system -name 'understudy*') ]]
	ls /etc/understudy/secret /var/lib/understudy/identity /var/lib/understudy-backups/*.rdb /var/lib/understudy-archive/*.seg
}

if [[ ! -e /rebooted ]]; then
	touch /rebooted
	step install_on_another_disk
	step back_up_and_archive
	step add_the_secret_beside_the_archive
	step upgrade_with_needrestart
	systemctl reboot
else
	use_secret
	step return_after_the_reboot
	step stay_within_memory_max
	step purge
	echo finished
	systemctl poweroff
fi
