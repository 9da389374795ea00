topology:
  services.vip.domain.nodes:
  - alpha
  - beta
  services.vip.domain.failback: true
