topology:
  fencing.delay: {}
notes:
- its delay 15s is the same for all nodes
