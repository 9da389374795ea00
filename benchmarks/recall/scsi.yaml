topologies: [web-iscsi]
vary:
  web-iscsi:
    fencing.method: [scsi]
driver: virtual
time: 1h
seed: 90
