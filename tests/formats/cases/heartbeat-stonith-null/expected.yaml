topology:
  fencing.method: none
