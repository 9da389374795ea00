topologies: [ha-nfs]
vary:
  ha-nfs:
    services.nfs.group.1.extra.parameters.nfsv4_only: ["true"]
driver: virtual
time: 1h
seed: 90
