topology:
  cluster_nodes:
  - alpha
  - beta
  fencing.method: none
