topologies: [web-iscsi]
vary:
  web-iscsi:
    fencing.timeout: [10s]
    fencing.delay: [{}]
    fencing.priority_delay: [15s]
    services.web.meta.priority: [10]
driver: virtual
time: 1h
seed: 90
