pcs cluster setup geo g1 g2
pcs stonith create st-g1 fence_ipmilan ip=10.8.9.1 username=f password=dr0p-box pcmk_host_list=g1 pcmk_delay_base=5s op monitor interval=60s
pcs stonith create st-g2 fence_ipmilan ip=10.8.9.2 username=f password=dr0p-box pcmk_host_list=g2 op monitor interval=60s
pcs constraint location st-g1 avoids g1
pcs constraint location st-g2 avoids g2
pcs resource bundle create httpd-bundle container podman image=localhost/httpd:1 replicas=1 network ip-range-start=10.8.4.8 host-netmask=24 port-map port=80 storage-map source-dir=/srv target-dir=/var/www options=rw
pcs resource create vip IPaddr2 ip=10.8.4.9 cidr_netmask=24 op monitor interval=10s
pcs resource create web apache configfile=/etc/apache2/apache2.conf op monitor interval=10s
pcs resource group add front vip web
pcs constraint ticket add tick front loss-policy=stop
pcs constraint order httpd-bundle then front kind=Optional
