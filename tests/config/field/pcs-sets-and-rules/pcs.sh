pcs cluster setup nfs nfs1 nfs2 totem token=3000
pcs property set stonith-enabled=true stonith-timeout=60s priority-fencing-delay=10s
pcs stonith create f fence_xvm pcmk_host_map="nfs1:vm-nfs1;nfs2:vm-nfs2" op monitor interval=60s
pcs resource create vg LVM-activate vgname=vg vg_access_mode=system_id
pcs resource create fsa Filesystem device=/dev/vg/a directory=/a fstype=ext4
pcs resource create fsb Filesystem device=/dev/vg/b directory=/b fstype=ext4
pcs resource create nfsd nfsserver nfs_shared_infodir=/a/info
pcs resource create addr IPaddr2 ip=10.8.5.5 meta priority=10
pcs constraint order set vg set fsa fsb sequential=false require-all=true set nfsd addr setoptions kind=Mandatory
pcs constraint colocation set nfsd addr set fsa fsb sequential=false set vg setoptions score=INFINITY
pcs constraint location addr rule resource-discovery=exclusive score=100 '#uname' eq nfs1 or '#uname' eq nfs2
