#!/bin/bash
# Builds a stand-in for the cloud image of an enterprise Linux 9, from Debian 12's packages: UEFI only, an XFS root,
# cloud-init, NetworkManager, SELinux enforcing, firewalld, dnf, sshd.service, and no apt, dpkg or root login.
# No repository of RPMs is reachable in a test, so the cluster's software is installed, and disabled.
#
# Run it as root in an empty folder. It writes cloud.qcow2, and repository/ with one RPM.
# It needs: apt-get install mmdebstrap fdisk mtools qemu-utils rpm createrepo-c
set -eu
[ "${1:-}" = inside ] || exec unshare --mount "$0" inside

[ -d root ] || mmdebstrap -q --variant=apt --dpkgopt=force-unsafe-io --aptopt='Acquire::Check-Valid-Until "false"' \
    --essential-hook='printf "path-exclude=/usr/share/%s/*\n" doc man locale >"$1"/etc/dpkg/dpkg.cfg.d/doc' \
    --essential-hook='mkdir -p "$1"/etc/initramfs-tools/conf.d "$1"/usr/share/initramfs-tools/modules.d
        echo MODULES=list >"$1"/etc/initramfs-tools/conf.d/list
        printf "%s\n" virtio_pci virtio_blk xfs crc32c_generic >"$1"/usr/share/initramfs-tools/modules.d/root' \
    --include=systemd-sysv,udev,dbus,linux-image-amd64,zstd,systemd-boot-efi,openssh-server,sudo,iproute2,procps,curl \
    --include=xfsprogs,e2fsprogs,cloud-init,cloud-guest-utils,gdisk,network-manager,firewalld,iptables,dnf,rpm \
    --include=selinux-policy-default,policycoreutils,pacemaker,pacemaker-cli-utils,resource-agents,fence-agents \
    --include=ipmitool,open-iscsi,nginx-light,psmisc bookworm root

rm -f root/usr/bin/{apt*,dpkg*} root/etc/ssh/ssh_host_* root/etc/init.d/ssh root/etc/nginx/sites-enabled/*
rm -f root/etc/systemd/system/{sshd,*/{ssh,networking,pacemaker,corosync,nginx,iscsid,open-iscsi}}.service
rm -f root/etc/systemd/system/*/{apt*,dpkg*,e2scrub*} root/etc/rc?.d/*
[ -e root/lib/systemd/system/sshd.service ] || mv root/lib/systemd/system/ssh{,d}.service
sed -i /^Alias/d root/lib/systemd/system/sshd.service
chroot root systemctl -q enable sshd firewalld
echo 'system_info: {ssh_svcname: sshd, network: {renderers: [network-manager], activators: [network-manager]}}' \
    >root/etc/cloud/cloud.cfg.d/90-el.cfg
echo 'cloud_config_modules: [runcmd]' >>root/etc/cloud/cloud.cfg.d/90-el.cfg # the others need dpkg
echo 'PermitRootLogin no' >root/etc/ssh/sshd_config.d/el.conf
echo '/dev/vda2 / xfs defaults 0 0' >root/etc/fstab
: >root/etc/machine-id
: >root/etc/resolv.conf

sed -i 's/^SELINUX=.*/SELINUX=enforcing/' root/etc/selinux/config
cp "$(dirname "$0")/boot.cil" root/tmp
chroot root sh -c "semodule -n -i /tmp/boot.cil && rm /tmp/boot.cil"

rm -rf esp mnt cloud.raw repository
mkdir -p esp/EFI/BOOT esp/loader/entries mnt
cp root/usr/lib/systemd/boot/efi/systemd-bootx64.efi esp/EFI/BOOT/BOOTX64.EFI
cp root/boot/vmlinuz-* esp/linux
cp root/boot/initrd.img-* esp/initrd
# The last three only make emulation faster.
options="root=/dev/vda2 console=ttyS0 security=selinux norandmaps mitigations=off no_timer_check"
printf 'linux /linux\ninitrd /initrd\noptions %s\n' "$options" >esp/loader/entries/a.conf
truncate -s 3G cloud.raw
truncate -s 2800M root/xfs
printf 'label: gpt\n2048,100M,U\n206848,2800M,L\n' | sfdisk -q cloud.raw
mformat -i cloud.raw@@1M -T 204800 -F ::
mcopy -s -i cloud.raw@@1M esp/* ::
chroot root mkfs.xfs -q /xfs
dd if=root/xfs of=cloud.raw bs=1M seek=101 conv=sparse,notrunc status=none
rm root/xfs
mount -o loop,offset=101M,sizelimit=2800M cloud.raw mnt
cp -a root/. mnt
mount -t proc proc mnt/proc
chroot mnt setfiles -m -F -e /proc /etc/selinux/default/contexts/files/file_contexts /
umount mnt/proc mnt
qemu-img convert -O qcow2 cloud.raw cloud.qcow2
chmod a+r cloud.qcow2
rm -r cloud.raw esp mnt

rpmbuild --quiet -bb --define "_topdir $PWD/rpmbuild" --define "_rpmdir $PWD/repository" "$(dirname "$0")/site.spec"
createrepo_c -q repository
rm -r rpmbuild
