findings:
- [cluster.conf:2]
