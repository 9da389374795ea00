findings: []
topology:
  fencing.method: levels
