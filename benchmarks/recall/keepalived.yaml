topologies: [lvs-keepalived]
driver: virtual
time: 1h
seed: 90
