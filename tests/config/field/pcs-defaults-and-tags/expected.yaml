findings: []
topology:
  services.store.domain.nodes: [k1, k2]
