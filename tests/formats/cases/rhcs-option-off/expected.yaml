topology:
  fencing.action: 'off'
