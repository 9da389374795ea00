topology:
  cluster_nodes: [alpha, beta]
  fencing.method: none
notes: ["setup.sh:8: attribute standby=on of the node alpha.*the node runs no resources in the source", "setup.sh:9: b is stopped",
        "setup.sh:10: a: is-managed=false", "setup.sh:11: crm node maintenance: not read"]
