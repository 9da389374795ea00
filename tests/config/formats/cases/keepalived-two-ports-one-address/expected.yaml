topology:
  services.WEB.group.1.port: 80
