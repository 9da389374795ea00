topology:
  services.vip.domain.nodes: [alpha, beta]
notes: ["standby=on of the node alpha, until it restarts: not expressed: the node runs no resources in the source"]
