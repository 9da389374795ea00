findings:
- [cluster.conf:4]
