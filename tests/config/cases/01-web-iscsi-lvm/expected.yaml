findings:
- - corosync.conf:32
- - crm.txt:37
