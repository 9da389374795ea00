# where DRBD never runs it is never promoted; what nothing holds leaves its node
topology:
  services.fs.domain.nodes: [alpha]
  services.vip.domain.failback: false
notes: ['rsc_location l: ms is never on beta: the topology has a replica there', 'vip: resource-stickiness -1: it leaves its node']
