pcs cluster auth lnx01 lnx02 -u hacluster -p 'hunter-2!'
pcs cluster setup --name erp lnx01,lnx01-hb lnx02,lnx02-hb --token 10000 --transport udpu --wait_for_all=0
pcs cluster start --all
pcs property set stonith-enabled=true
pcs property set no-quorum-policy=stop
pcs stonith create st_lnx01 fence_ilo3_ssh ipaddr=10.7.9.1 login=hp passwd=Ilo-pw-1 pcmk_host_list=lnx01 delay=12 op monitor interval=60s
pcs stonith create st_lnx02 fence_ilo3_ssh ipaddr=10.7.9.2 login=hp passwd=Ilo-pw-2 pcmk_host_list=lnx02 op monitor interval=60s
pcs constraint location st_lnx01 avoids lnx01=INFINITY
pcs constraint location st_lnx02 avoids lnx02=INFINITY
pcs resource create erp_drbd ocf:linbit:drbd drbd_resource=erp op monitor interval=20s role=Slave op monitor interval=15s role=Master
pcs resource master erp_drbd_ms erp_drbd master-max=1 master-node-max=1 clone-max=2 clone-node-max=1 notify=true
pcs resource create erp_fs Filesystem device=/dev/drbd0 directory=/erp fstype=ext4 --group erp
pcs resource create erp_ip IPaddr2 ip=10.7.1.5 cidr_netmask=24 --group erp
pcs resource create erp_app lsb:erpd --group erp
pcs constraint colocation add erp with erp_drbd_ms INFINITY with-rsc-role=Master
pcs constraint order promote erp_drbd_ms then start erp
pcs resource defaults resource-stickiness=100
pcs constraint location add loc-erp erp lnx01 50
