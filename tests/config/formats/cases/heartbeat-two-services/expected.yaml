topology:
  services.service-2.domain.nodes:
  - beta
  - alpha
