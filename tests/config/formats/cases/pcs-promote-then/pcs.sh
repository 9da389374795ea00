pcs cluster setup demo alpha beta
pcs property set stonith-enabled=false
pcs resource create drbd ocf:linbit:drbd drbd_resource=r0 promotable promoted-max=1 clone-max=2 notify=true
pcs resource create fs Filesystem device=/dev/drbd0 directory=/srv fstype=ext4 op monitor interval=20s
pcs resource create vip IPaddr2 ip=192.168.50.200 op monitor interval=10s
pcs constraint colocation add fs with Promoted drbd-clone
pcs constraint order promote drbd-clone then fs
pcs resource move-with-constraint vip beta
pcs resource unmanage vip --monitor
