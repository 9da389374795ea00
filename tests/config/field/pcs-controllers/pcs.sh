pcs cluster setup osp ctl0 addr=172.16.0.10 addr=172.17.0.10 ctl1 addr=172.16.0.11 addr=172.17.0.11 ctl2 addr=172.16.0.12 addr=172.17.0.12
pcs stonith create ipmi-ctl0 fence_ipmilan pcmk_host_list=ctl0 ip=10.0.0.100 username=admin password=pw lanplus=1 op monitor interval=60s
pcs constraint location ipmi-ctl0 avoids ctl0
pcs stonith create ipmi-ctl1 fence_ipmilan pcmk_host_list=ctl1 ip=10.0.0.101 username=admin password=pw lanplus=1 op monitor interval=60s
pcs constraint location ipmi-ctl1 avoids ctl1
pcs stonith create ipmi-ctl2 fence_ipmilan pcmk_host_list=ctl2 ip=10.0.0.102 username=admin password=pw lanplus=1 op monitor interval=60s
pcs constraint location ipmi-ctl2 avoids ctl2
pcs property set stonith-enabled=true
pcs resource create ip-192.168.24.8 ocf:heartbeat:IPaddr2 ip=192.168.24.8 cidr_netmask=32 op monitor interval=10s
pcs resource create ip-172.16.2.8 ocf:heartbeat:IPaddr2 ip=172.16.2.8 cidr_netmask=32 op monitor interval=10s
pcs resource create haproxy systemd:haproxy op monitor interval=20s clone interleave=true
pcs constraint order start ip-192.168.24.8 then haproxy-clone kind=Optional
pcs constraint colocation add ip-192.168.24.8 with haproxy-clone
pcs constraint order start ip-172.16.2.8 then haproxy-clone kind=Optional
pcs constraint colocation add ip-172.16.2.8 with haproxy-clone
pcs resource create galera ocf:heartbeat:galera enable_creation=true wsrep_cluster_address=gcomm://ctl0,ctl1,ctl2 cluster_host_map='ctl0:ctl0;ctl1:ctl1;ctl2:ctl2' op promote timeout=300s on-fail=block promotable promoted-max=3
pcs resource create cinder-volume systemd:openstack-cinder-volume op monitor interval=60s start timeout=200s stop timeout=200s
