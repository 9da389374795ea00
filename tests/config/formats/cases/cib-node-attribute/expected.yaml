topology:
  services.web.colocated_with: []
