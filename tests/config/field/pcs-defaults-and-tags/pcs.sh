pcs host auth k1 k2 k3 -u hacluster -p s3same
pcs cluster setup kvm k1 addr=10.8.1.1 addr=10.8.2.1 k2 addr=10.8.1.2 addr=10.8.2.2 k3 addr=10.8.1.3 addr=10.8.2.3 transport knet link linknumber=1 mcastport=5409 totem token=5000 quorum wait_for_all=1
pcs cluster start --all --wait=60
pcs property set no-quorum-policy=stop stonith-enabled=true stonith-timeout=90s
pcs stonith create fence-k1 fence_ipmilan ip=10.8.9.1 username=f password=dr0p-box lanplus=1 pcmk_host_list=k1 op monitor interval=60s
pcs constraint location fence-k1 avoids k1
pcs stonith create fence-k2 fence_ipmilan ip=10.8.9.2 username=f password=dr0p-box lanplus=1 pcmk_host_list=k2 op monitor interval=60s
pcs constraint location fence-k2 avoids k2
pcs stonith create fence-k3 fence_ipmilan ip=10.8.9.3 username=f password=dr0p-box lanplus=1 pcmk_host_list=k3 op monitor interval=60s
pcs constraint location fence-k3 avoids k3
pcs resource defaults update resource-stickiness=100 migration-threshold=3 failure-timeout=120s
pcs resource op defaults update timeout=60s
pcs resource create vip ocf:heartbeat:IPaddr2 ip=10.8.4.4 cidr_netmask=24 op monitor interval=10s --group store
pcs resource create site ocf:heartbeat:nginx configfile=/etc/nginx/nginx.conf op monitor interval=15s timeout=30s --group store
pcs constraint location store prefers k1=50 k2=20
pcs constraint location store rule score=-INFINITY '#uname' eq k3
pcs tag create shop store
pcs acl enable
pcs acl role create look read xpath /cib
pcs acl user create carl look
