findings:
- [setup-cluster.sh:25]
says:
- [setup-cluster.sh:29, left out, "depends on"]
