topology:
  stack.quorum.auto_tie_breaker: lowest
  services.a.domain.nodes: [gamma]
  services.c.after: [a, b]
  services.b.domain.nodes: [beta, gamma]
  services.b.colocated_with: [a]
notes: ["standby=on of the node alpha.*the node runs no resources in the source", "symmetrical=false",
        "rsc_ticket ticket-T-a-Master"]
without: [not read]
