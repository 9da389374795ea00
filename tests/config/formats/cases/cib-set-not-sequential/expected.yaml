topology:
  services.b.after: []
  services.c.after:
  - a
  - b
