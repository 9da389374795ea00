findings: []
topology:
  fencing.delay: {san1: 8.0}
  services.files.group.3.port: 445
