#!/usr/bin/env bash
# Builds two versions of the deb package, and runs systemd-guest.sh in an emulated Debian 12 without a network.
# "make systemd" runs it from the top of the repository. It downloads the system from this machine's Debian mirror.
set -euo pipefail

for program in apt-get debootstrap mke2fs qemu-system-x86_64; do
	command -v $program >/dev/null || { echo "$program is missing: install debootstrap, qemu-system-x86 and e2fsprogs" >&2; exit 1; }
done
[[ $EUID == 0 ]] || { echo "debootstrap needs root" >&2; exit 1; }
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
root=$work/root

echo "installing Debian"
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Codename: bookworm' | sed -n 1p)
unshare --mount debootstrap --variant=minbase --include=systemd-sysv,udev,dbus,sudo,redis-tools,needrestart bookworm "$root" "$mirror" >/dev/null
for version in 1 2; do
	VERSION=0.0.$version cmd/release/release.sh "$work/$version" linux/amd64 >/dev/null
	cp "$work/$version"/*.deb "$root/understudy-$version.deb"
done
cp cmd/internal/deployment/systemd-guest.sh "$root"
cd "$work"
# This kernel has NVMe and ext4 built in, so it needs no initrd.
apt-get -qq download "$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends/ {print $2}')" 2>/dev/null
dpkg -x linux-image-*.deb kernel

echo localhost >"$root/etc/hostname"
echo 127.0.0.1 localhost >"$root/etc/hosts"
cat >"$root/etc/systemd/system/test.service" <<-END
	[Unit]
	Requires=multi-user.target
	After=multi-user.target
	[Service]
	ExecStart=/bin/bash -c "bash /systemd-guest.sh 2>&1 | cat >/dev/ttyS1"
END
mke2fs -q -t ext4 -d "$root" system.disk 3G
mke2fs -q -t ext4 data.disk 3G

echo "booting"
timeout --foreground 30m qemu-system-x86_64 -accel tcg -m 2048 -nic none -display none -monitor none -serial file:console.log -serial stdio \
	-device nvme,serial=1 \
	-drive file=system.disk,format=raw,if=none,id=system,cache=unsafe -device nvme-ns,drive=system,nsid=1 \
	-drive file=data.disk,format=raw,if=none,id=data,cache=unsafe -device nvme-ns,drive=data,nsid=2 \
	-kernel kernel/boot/vmlinuz-* -append 'root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet mitigations=off systemd.unit=test.service' \
	</dev/null | tee test.log
if ! grep -q '^finished' test.log || grep -q '^FAILED' test.log; then
	tail console.log
	echo "FAIL"
	exit 1
fi
echo PASS
