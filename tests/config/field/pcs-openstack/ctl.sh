pcs cluster setup tripleo ctl0 addr=172.17.0.10 ctl1 addr=172.17.0.11 ctl2 addr=172.17.0.12 totem token=10000
pcs property set stonith-enabled=true cluster-recheck-interval=60s
pcs stonith create st0 fence_ipmilan ip=192.168.24.100 username=admin password=pw0x lanplus=1 pcmk_host_list=ctl0 op monitor interval=60s
pcs stonith create st1 fence_ipmilan ip=192.168.24.101 username=admin password=pw0x lanplus=1 pcmk_host_list=ctl1 op monitor interval=60s
pcs stonith create st2 fence_ipmilan ip=192.168.24.102 username=admin password=pw0x lanplus=1 pcmk_host_list=ctl2 op monitor interval=60s
pcs constraint location st0 avoids ctl0
pcs constraint location st1 avoids ctl1
pcs constraint location st2 avoids ctl2
pcs resource create galera ocf:heartbeat:galera additional_parameters=--open-files-limit=16384 enable_creation=true \
    wsrep_cluster_address=gcomm://ctl0,ctl1,ctl2 cluster_host_map='ctl0:ctl0.internalapi;ctl1:ctl1.internalapi;ctl2:ctl2.internalapi' \
    op promote timeout=300s on-fail=block op monitor interval=20s timeout=30s op monitor interval=10s timeout=30s role=Promoted op start timeout=120s op stop timeout=120s op demote timeout=120s \
    meta container-attribute-target=host promotable promoted-max=3 ordered=true
pcs resource create rabbitmq ocf:heartbeat:rabbitmq-cluster set_policy='ha-all ^(?!amq\.).* "ha-mode":"exactly"' \
    op start timeout=200s op stop timeout=200s op monitor interval=10s timeout=40s meta notify=true clone ordered=true interleave=true
pcs resource create redis ocf:heartbeat:redis wait_last_known_master=true op start timeout=200s op stop timeout=200s op promote timeout=120s op demote timeout=120s \
    op monitor interval=45s timeout=60s op monitor interval=20s timeout=60s role=Promoted op monitor interval=60s timeout=60s role=Unpromoted \
    meta promotable notify=true ordered=true interleave=true
pcs resource create haproxy systemd:haproxy op start timeout=200s op stop timeout=200s op monitor interval=10s timeout=100s clone
pcs resource create ip-api ocf:heartbeat:IPaddr2 ip=10.0.0.5 cidr_netmask=32 op monitor interval=10s timeout=20s
pcs resource create ip-int ocf:heartbeat:IPaddr2 ip=172.17.0.250 cidr_netmask=32 op monitor interval=10s timeout=20s
pcs resource create ip-redis ocf:heartbeat:IPaddr2 ip=172.17.0.251 cidr_netmask=32 op monitor interval=10s timeout=20s
pcs constraint order start ip-api then haproxy-clone kind=Optional
pcs constraint colocation add ip-api with haproxy-clone
pcs constraint order start ip-int then haproxy-clone kind=Optional
pcs constraint colocation add ip-int with haproxy-clone
pcs constraint order promote redis-clone then start ip-redis
pcs constraint colocation add ip-redis with Promoted redis-clone
pcs resource create cinder-volume systemd:openstack-cinder-volume op start timeout=200s op stop timeout=200s op monitor interval=60s timeout=100s
