topology:
  services.web.domain.nodes:
  - beta
  - alpha
  services.web.domain.restricted: false
  services.web.domain.failback: false
