topology:
  services.V.domain.nodes:
  - a
  - b
