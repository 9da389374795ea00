# Makes this machine the member $name of the cluster $cluster, whose members have the Corosync $addresses.
set -e

# Take back the settings of Fenceline's guests. Only its observer of the ground truth and the iSCSI login stay.
rm -f /etc/systemd/*.conf.d/{fenceline,forward}.conf /etc/corosync/{corosync.conf,authkey} /etc/nginx/fenceline-*
rm -f /usr/sbin/fence_fenceline /var/lib/pacemaker/cib/*
sed -i 's/^PCMK_/# &/' /etc/default/pacemaker
ln -s /usr/lib/systemd/system/multi-user.target /etc/systemd/system/fenceline.target.wants/
# The seed disk would put its own CIB in the place of a missing one.
cibadmin --empty | install -o hacluster -g haclient -m 600 /dev/stdin /var/lib/pacemaker/cib/cib.xml
echo "$name" >/etc/hostname
hostname "$name"
set -- $addresses
printf '127.0.0.1 localhost\n%s node1\n%s node2\n%s node3\n' "$@" >/etc/hosts
systemctl daemon-reexec
systemctl restart systemd-journald

pcs cluster setup "$cluster" node1 addr="$1" node2 addr="$2" node3 addr="$3" \
    --corosync_conf /etc/corosync/corosync.conf
sed -i '/^ *name: node/d' /etc/corosync/corosync.conf # pcs 0.9 wrote no names
# Both clusters have the same key, as if one were a clone of the other.
printf '%0256d' 0 | install -m 400 /dev/stdin /etc/corosync/authkey

if [ "$cluster" = staging ]; then
    sed -i 's/^IPv6_rpfilter=.*/IPv6_rpfilter=no/' /etc/firewalld/firewalld.conf # the kernel has no nft_fib
    firewall-offline-cmd --add-service=high-availability --add-service=http
    systemctl enable --now firewalld
fi
sync
systemctl start pacemaker
