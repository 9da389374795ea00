findings: []
topology:
  services.V.domain.nodes: [left, right]
