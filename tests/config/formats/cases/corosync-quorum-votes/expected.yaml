topology:
  nodes.alpha.votes: 3
  mistakes:
  - one-node-is-quorum
