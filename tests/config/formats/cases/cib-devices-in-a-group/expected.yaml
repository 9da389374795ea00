topology:
  fencing.method: ipmi
