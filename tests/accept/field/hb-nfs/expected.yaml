findings:
- [drbd.conf:6]
says:
- [a/haresources:2, left out, supports an NFS server only with Pacemaker]
