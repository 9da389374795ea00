#!/bin/sh
pcs -f cib stonith create kdump fence_kdump pcmk_reboot_action=off pcmk_host_list="db-a db-b" timeout=30 op monitor interval=300s
pcs -f cib stonith create ilo-a fence_ilo5 ip=10.3.9.1 username=f password=Ilo55 pcmk_host_list=db-a pcmk_delay_base=7 op monitor interval=60s
pcs -f cib stonith create ilo-b fence_ilo5 ip=10.3.9.2 username=f password=Ilo55 pcmk_host_list=db-b op monitor interval=60s
pcs -f cib stonith level add 1 db-a kdump
pcs -f cib stonith level add 2 db-a ilo-a
pcs -f cib stonith level add 1 db-b kdump
pcs -f cib stonith level add 2 db-b ilo-b
pcs -f cib resource create mp ocf:heartbeat:LVM-activate vgname=vgdb lvname=lvdb vg_access_mode=system_id op start timeout=90s op stop timeout=90s op monitor interval=30s timeout=90s --group db
pcs -f cib resource create fs ocf:heartbeat:Filesystem device=/dev/vgdb/lvdb directory=/var/lib/mysql fstype=xfs options=noatime op start timeout=60s op stop timeout=60s op monitor interval=20s timeout=40s --group db
pcs -f cib resource create my ocf:heartbeat:mysql binary=/usr/libexec/mysqld config=/etc/my.cnf datadir=/var/lib/mysql/data pid=/run/mysqld/mysqld.pid socket=/var/lib/mysql/mysql.sock op start timeout=120s op stop timeout=120s op monitor interval=20s timeout=30s --group db
pcs -f cib resource create ip ocf:heartbeat:IPaddr2 ip=10.3.0.30 cidr_netmask=24 op monitor interval=10s --group db
pcs -f cib property set stonith-enabled=true stonith-timeout=120s
pcs -f cib resource defaults update resource-stickiness=100
pcs cluster cib-push cib
