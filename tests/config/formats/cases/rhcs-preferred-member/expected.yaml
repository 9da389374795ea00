topology:
  services.web.domain.failback: true
  services.web.domain.nodes:
  - alpha
  - beta
  - gamma
  services.web.domain.ordered: true
