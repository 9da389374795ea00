topologies: [ha-nfs]
vary:
  ha-nfs:
    services.nfs.group.1.extra.parameters.nfsv4_only: ["true"]
driver: virtual
time: 30min
seed: 90
