pcs stonith create scsi-shooter fence_scsi pcmk_host_list='dba dbb' devices=/dev/mapper/mpathdb meta provides=unfencing pcmk_reboot_action=off
pcs property set stonith-enabled=true
pcs resource create db-lvm LVM-activate vgname=vgdb vg_access_mode=system_id --group db
pcs resource create db-fs Filesystem device=/dev/vgdb/data directory=/var/lib/mysql fstype=ext4 --group db
pcs resource create db-vip IPaddr2 ip=10.31.4.60 cidr_netmask=24 --group db
pcs resource create db-srv ocf:heartbeat:mysql binary=/usr/sbin/mysqld datadir=/var/lib/mysql pid=/run/mysqld/mysqld.pid socket=/run/mysqld/mysqld.sock --group db
pcs resource defaults update resource-stickiness=200
pcs constraint location scsi-shooter prefers dba=10
