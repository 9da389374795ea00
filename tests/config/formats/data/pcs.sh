pcs host auth alpha.example.com beta.example.com -u hacluster -p notARealSecret
pcs cluster setup demo alpha.example.com addr=10.1.1.1 addr=10.1.2.1 beta.example.com addr=10.1.1.2 addr=10.1.2.2 \
    totem token=5000
pcs cluster start --all
pcs property set stonith-timeout=90s no-quorum-policy=ignore
pcs -f /tmp/cib resource defaults update resource-stickiness=100
pcs -f /tmp/cib resource create d-data ocf:linbit:drbd drbd_resource=data \
    op monitor interval=29s role=Promoted monitor interval=31s role=Unpromoted \
    promotable promoted-max=1 clone-max=2 notify=true
pcs -f /tmp/cib resource create fs ocf:heartbeat:Filesystem device=/dev/drbd0 directory=/srv/data fstype=ext4 \
    op monitor interval=20s timeout=40s OCF_CHECK_LEVEL=20 --group g
pcs -f /tmp/cib resource create ip IPaddr2 ip=192.168.50.200 cidr_netmask=24 op monitor interval=10s on-fail=standby --group g
pcs -f /tmp/cib resource create web systemd:nginx op monitor interval=15s meta migration-threshold=2 --group g
pcs -f /tmp/cib stonith create st-1 fence_ipmilan ip=10.0.0.1 username=admin password=notARealSecret pcmk_host_map='alpha:1;beta:2'
pcs -f /tmp/cib stonith create st-2 fence_ipmilan ip=10.0.0.2 username=admin password=notARealSecret pcmk_host_map='alpha:1;beta:2'
pcs -f /tmp/cib stonith update st-1 pcmk_host_list=alpha pcmk_delay_base=10s
pcs -f /tmp/cib constraint location g prefers alpha.example.com=200
pcs -f /tmp/cib constraint location st-1 avoids alpha.example.com
pcs -f /tmp/cib constraint colocation add g with Promoted d-data-clone INFINITY
pcs -f /tmp/cib constraint order promote d-data-clone then start g
pcs -f /tmp/cib stonith level add 1 alpha st-1
pcs cluster cib-push /tmp/cib
