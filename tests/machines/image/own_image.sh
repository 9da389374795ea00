#!/usr/bin/env bash
# Makes DISK: a stock Debian 13 with a cluster's software that boots by itself, in another way than our guest image:
# udev, systemd-networkd, GRUB, every service as its package enables it. Usage: tests/own_image.sh DISK SOURCES...
# SOURCES are lines of apt's sources.list. Needs root, mmdebstrap and a loop device.
set -euo pipefail
disk=$1; shift
root=$(mktemp -d)
loops=()
undo() {
    for folder in dev proc sys ""; do mountpoint -q "$root/mnt/$folder" && umount "$root/mnt/$folder"; done
    for loop in "${loops[@]}"; do losetup -d "$loop"; done
    rm -rf --one-file-system "$root"
}
trap undo EXIT
mmdebstrap --variant=apt --architectures=amd64 --aptopt='Acquire::Check-Valid-Until "false"' \
    --aptopt='APT::Install-Recommends "false"' --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/doc/*' \
    --include=systemd-sysv,udev,dbus,linux-image-amd64,initramfs-tools,grub-pc-bin,grub2-common,openssh-server,python3 \
    --include=iproute2,iputils-ping,iputils-arping,kmod,procps,psmisc,ethtool,curl,nftables,e2fsprogs,xfsprogs,tcpdump \
    --include=pacemaker,pacemaker-cli-utils,corosync,resource-agents,fence-agents-ipmilan,ipmitool,open-iscsi,nginx-light \
    trixie "$root/system" "$@"
printf '[Match]\nName=en*\n[Network]\nDHCP=yes\n' >"$root/system/etc/systemd/network/80-dhcp.network"
chroot "$root/system" systemctl enable systemd-networkd
rm -f "$root"/system/etc/ssh/ssh_host_*
: >"$root/system/etc/machine-id"

truncate -s 4G "$disk"
python3 - "$disk" <<'P'
import struct, sys
# one bootable Linux partition (0x83) from sector 2048 to the end, and the signature of a partition table
entry = struct.pack("<B3sB3sII", 0x80, b"\xfe\xff\xff", 0x83, b"\xfe\xff\xff", 2048, 4 * 2**30 // 512 - 2048)
with open(sys.argv[1], "r+b") as disk:
    disk.seek(446)
    disk.write(entry + bytes(48) + b"\x55\xaa")
P
loops+=("$(losetup --find --show "$disk")")
loops+=("$(losetup --find --show --offset $((2048 * 512)) "$disk")")
mkfs.ext4 -q -F "${loops[1]}"
mkdir "$root/mnt"
mount "${loops[1]}" "$root/mnt"
cp -a "$root/system/." "$root/mnt/"
uuid=$(blkid -s UUID -o value "${loops[1]}")
echo "UUID=$uuid / ext4 rw 0 1" >"$root/mnt/etc/fstab"
mkdir -p "$root/mnt/boot/grub"
cat >"$root/mnt/boot/grub/grub.cfg" <<G
set timeout=0
search --no-floppy --fs-uuid --set=root $uuid
linux /boot/$(basename "$root"/mnt/boot/vmlinuz-*) root=UUID=$uuid ro console=ttyS0 quiet
initrd /boot/$(basename "$root"/mnt/boot/initrd.img-*)
boot
G
for folder in dev proc sys; do mount --bind "/$folder" "$root/mnt/$folder"; done
chroot "$root/mnt" grub-install --target=i386-pc --modules="part_msdos ext2 biosdisk" --force "${loops[0]}"
