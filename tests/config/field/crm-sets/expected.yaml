findings: []
topology:
  services.db.domain.nodes: [n1, n2]
  services.db.domain.restricted: true
