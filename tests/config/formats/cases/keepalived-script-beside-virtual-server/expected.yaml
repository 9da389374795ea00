topology:
  services.WEB.group.1.kind: virtual-server
