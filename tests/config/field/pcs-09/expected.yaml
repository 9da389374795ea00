findings:
- [cluster.sh:2]
topology:
  services.erp.domain.nodes: [lnx01, lnx02]
  stack.token: 10.0
