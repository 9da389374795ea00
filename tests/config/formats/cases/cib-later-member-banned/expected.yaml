topology:
  services.g.domain.nodes:
  - alpha
  services.g.domain.restricted: true
