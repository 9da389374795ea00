findings: []
made:
  topologies/billing.yaml: ["bill1: 10s"]
topology:
  services.billing.group.2.monitor: 20.0
