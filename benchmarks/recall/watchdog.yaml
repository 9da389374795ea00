topologies: [web-bond]
vary:
  web-bond:
    mistakes: [[stonith-timeout-below-msgwait]]
    fencing.timeout: [15s]
    fencing.sbd: [{watchdog_timeout: 10s, delay_start: 30s}]
driver: virtual
time: 1h
seed: 90
