topology:
  services.text.domain.nodes:
  - beta
  - alpha
  services.version.domain.nodes:
  - beta
  services.missing.domain.nodes:
  - alpha
  - beta
  services.weighed.domain.nodes:
  - beta
  - alpha
  services.parameter.domain.nodes:
  - alpha
  - beta
