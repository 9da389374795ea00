findings: []
topology:
  fencing.delay.east: 10.0
