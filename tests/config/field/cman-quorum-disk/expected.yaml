findings:
- [cluster.conf:5, cluster.conf:4]
