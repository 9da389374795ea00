topology:
  fencing.delay:
    alpha: 10.0
