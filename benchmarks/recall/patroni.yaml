# Five times the ttl for an episode, as docs/reference/chaos-files.md advises.
topologies: [pgsql-patroni]
vary:
  pgsql-patroni:
    mistakes: [[no-watchdog]]
    stack.watchdog: ["off"]
    stack.synchronous_mode: ["on"]
    stack.failsafe_mode: [true]
    services.pgsql.guarantees.write_quorum: [1]
driver: virtual
time: 1h
length: 100s
seed: 90
