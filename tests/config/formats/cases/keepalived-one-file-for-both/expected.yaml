topology:
  services.V.domain.nodes:
  - east
  - west
  services.V.domain.failback: true
