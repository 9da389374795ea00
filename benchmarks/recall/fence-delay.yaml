topologies: [web-iscsi]
vary:
  web-iscsi:
    fencing.timeout: [10s]
    fencing.delay: [{rs-01: 15s, rs-02: 0s}]
driver: virtual
time: 1h
seed: 90
