topology:
  services.WEB.domain.nodes:
  - a
  - b
  services.DB.domain.nodes:
  - b
  - a
