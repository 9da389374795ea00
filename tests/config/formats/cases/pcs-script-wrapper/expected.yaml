topology:
  cluster_nodes:
  - alpha
  - beta
  services.a.vip.monitor: 10.0
