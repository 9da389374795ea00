topology:
  cluster_nodes:
  - lb1
  - lb2
  services.V.domain.nodes:
  - lb1
  - lb2
