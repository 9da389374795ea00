topology:
  services.V.virtual_server.port: 80
