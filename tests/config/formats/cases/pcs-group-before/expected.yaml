topology:
  services.g.group.0.kind: vip
