findings:
- [drbd.conf:6]
says:
- [a/haresources:2, stood in, "is replaced by systemd:nfs-server"]
