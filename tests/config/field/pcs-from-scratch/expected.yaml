findings:
- [commands.sh:5]
topology:
  services.WebSite.colocated_with: []
  services.WebSite.failover_budget: 65.0
