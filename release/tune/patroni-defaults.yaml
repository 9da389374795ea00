# pgsql-patroni with Patroni's default ttl, loop_wait and retry_timeout: 30, 10 and 10 s.
name: patroni-defaults
description: Three nodes; PostgreSQL streaming replication, VIP on the primary; Patroni with etcd, watchdog

nodes:
  db-01: {}
  db-02: {}
  db-03: {}

networks:
  service:    {role: service,    subnet: 192.168.102.0/24}
  management: {role: management, subnet: 10.102.4.0/24}

stack: {kind: patroni, watchdog: required, synchronous_mode: strict}

fencing: {method: none}

form_deadline: 240s

services:
  pgsql:
    group:
      - {kind: resource, daemon: postgresql-patroni}
      - {kind: vip, address: 192.168.102.150}
    domain: {ordered: false}
    failover_budget: 60s
    guarantees:
      write_quorum: 2
      vip_reads: {max_staleness: 0s, monotonic: true, linearizable: true}
