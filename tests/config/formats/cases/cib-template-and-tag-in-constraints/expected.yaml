topology:
  services.a.domain.nodes:
  - beta
  - alpha
  services.b.domain.nodes:
  - beta
  - alpha
  services.c.after:
  - a
  - b
  services.b.after: []
