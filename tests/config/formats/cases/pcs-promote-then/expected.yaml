topology:
  services.vip.group.0.monitor: 0.0
