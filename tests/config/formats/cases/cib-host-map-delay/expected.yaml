topology:
  fencing.delay: {}
