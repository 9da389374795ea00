topology:
  services.WEB.group.1.port: 53
