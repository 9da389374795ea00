topology:
  cluster_nodes:
  - alpha
  - beta
  - gamma
