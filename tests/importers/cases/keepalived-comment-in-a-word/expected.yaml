topology:
  services.V.domain.nodes: [lb1, lb2]
notes: ['a.conf:11: reverse: in the source the address moves when the check succeeds']
