topology:
  services.two.colocated_with: []
