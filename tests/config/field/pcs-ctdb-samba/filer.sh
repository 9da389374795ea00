#!/bin/sh
# /root/build/filer.sh, run on fs1
pcs host auth fs1 fs2 fs3 -u hacluster -p Kestrel.9
pcs cluster setup filer fs1 addr=10.12.1.11 addr=10.12.2.11 fs2 addr=10.12.1.12 addr=10.12.2.12 fs3 addr=10.12.1.13 addr=10.12.2.13 totem token=5000
pcs cluster start --all --wait
pcs property set no-quorum-policy=freeze stonith-timeout=90s
pcs stonith create f-fs1 fence_ipmilan ip=10.12.9.11 username=ha password=Kestrel.9 lanplus=1 pcmk_host_list=fs1 op monitor interval=120s
pcs stonith create f-fs2 fence_ipmilan ip=10.12.9.12 username=ha password=Kestrel.9 lanplus=1 pcmk_host_list=fs2 op monitor interval=120s
pcs stonith create f-fs3 fence_ipmilan ip=10.12.9.13 username=ha password=Kestrel.9 lanplus=1 pcmk_host_list=fs3 op monitor interval=120s
pcs constraint location f-fs1 avoids fs1
pcs constraint location f-fs2 avoids fs2
pcs constraint location f-fs3 avoids fs3
pcs resource create dlm ocf:pacemaker:controld op monitor interval=30s on-fail=fence --group locking
pcs resource create lvmlockd ocf:heartbeat:lvmlockd op monitor interval=30s on-fail=fence --group locking
pcs resource clone locking interleave=true
pcs resource create vg_share ocf:heartbeat:LVM-activate vgname=vg_share lvname=lv_share vg_access_mode=lvmlockd activation_mode=shared --group storage
pcs resource create fs_share ocf:heartbeat:Filesystem device=/dev/vg_share/lv_share directory=/srv/share fstype=gfs2 options=noatime op monitor interval=20s on-fail=fence --group storage
pcs resource clone storage interleave=true
pcs constraint order start locking-clone then storage-clone
pcs constraint colocation add storage-clone with locking-clone
pcs resource create ctdb systemd:ctdb op start timeout=100s op stop timeout=100s op monitor interval=20s timeout=100s clone interleave=true
pcs constraint order start storage-clone then ctdb-clone
pcs constraint colocation add ctdb-clone with storage-clone
