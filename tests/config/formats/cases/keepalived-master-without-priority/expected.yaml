topology:
  services.V.domain.nodes:
  - a
  - b
  services.V.domain.failback: true
