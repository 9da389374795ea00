# Configures the cluster $cluster. Its nodes have the $bmcs, with the login $user and $password.
set -e
pcs cluster cib /root/cib.xml
pcs="pcs -f /root/cib.xml"
number=0
for bmc in $bmcs; do
    node=node$((++number))
    $pcs stonith create fence-$node fence_ipmilan ip="$bmc" username="$user" password="$password" lanplus=1 \
        pcmk_host_list=$node
done
if [ "$cluster" = staging ]; then
    $pcs resource defaults update resource-stickiness=100
    $pcs resource create disk Filesystem device=/dev/fenceline/www directory=/var/www/html fstype=ext4 --group web
    $pcs resource create address IPaddr2 ip=192.168.30.230 cidr_netmask=24 --group web
    $pcs resource create server systemd:nginx op monitor interval=10s --group web
    $pcs resource create old-address IPaddr2 ip=192.168.30.232 cidr_netmask=24 --disabled
    $pcs resource ban web node3
else
    $pcs resource create shop IPaddr2 ip=192.168.30.231 cidr_netmask=24
fi
pcs cluster cib-push /root/cib.xml --config --wait=180
