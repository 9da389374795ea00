topology:
  services.g.domain.nodes: [alpha]
  services.g.domain.restricted: true
notes: ['rsc_location l1: it keeps b off beta, where Pacemaker still starts the earlier members of g']
