topology:
  services.a.apart_from:
  - c
  services.b.apart_from:
  - c
