pcs host auth bill1 bill2 -u hacluster -p '$1'
pcs cluster setup billing \
    bill1 addr=10.71.1.1 addr=10.71.2.1 \
    bill2 addr=10.71.1.2 addr=10.71.2.2 \
    transport knet link linknumber=0 link_priority=1 totem token=6000
pcs cluster start --all --wait=60
pcs cluster enable --all
pcs stonith create fence-bill1 fence_ipmilan ip=10.71.9.1 username=fencer password=Tr0ut+pond lanplus=1 \
    pcmk_host_list=bill1 pcmk_delay_base=10s op monitor interval=60s
pcs constraint location fence-bill1 avoids bill1
pcs stonith create fence-bill2 fence_ipmilan ip=10.71.9.2 username=fencer password=Tr0ut+pond lanplus=1 \
    pcmk_host_list=bill2 op monitor interval=60s
pcs constraint location fence-bill2 avoids bill2
pcs property set stonith-enabled=true
pcs resource defaults update resource-stickiness=100
pcs resource create bill-lvm ocf:heartbeat:LVM-activate vgname=vg_bill vg_access_mode=system_id --group billing
pcs resource create bill-fs Filesystem device=/dev/vg_bill/data directory=/var/lib/pgsql fstype=xfs --group billing
pcs resource create bill-ip IPaddr2 ip=10.71.0.30 cidr_netmask=24 op monitor interval=10s --group billing
pcs resource create bill-db systemd:postgresql-13 op monitor interval=20s timeout=60s --group billing
pcs constraint location billing prefers bill1=50
pcs resource meta billing migration-threshold=3 failure-timeout=10m
