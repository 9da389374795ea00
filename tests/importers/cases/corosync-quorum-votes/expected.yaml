notes:
- 'corosync.conf:6: alpha has 3 votes: kept'
topology:
  nodes.alpha.votes: 3
  mistakes: [one-node-is-quorum]
