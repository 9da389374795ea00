topology:
  services.asked.domain.nodes:
  - alpha
  services.asked.domain.restricted: true
  services.one.domain.nodes:
  - beta
  - alpha
  services.two.domain.nodes:
  - alpha
  - beta
  services.other.domain.nodes:
  - alpha
