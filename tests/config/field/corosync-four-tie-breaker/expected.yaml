findings:
- [corosync.conf:5]
- [corosync.conf:31]
