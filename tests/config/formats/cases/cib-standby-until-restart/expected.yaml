topology:
  services.vip.domain.nodes:
  - alpha
  - beta
