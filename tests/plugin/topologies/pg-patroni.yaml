# Three members, each with PostgreSQL on its local disk. The leader has the VIP. There is no shared storage.
name: pg-patroni
description: Three nodes; PostgreSQL by Patroni and etcd, the leader's VIP, watchdogs

nodes:
  pg-01: {}
  pg-02: {}
  pg-03: {}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.95.1.0/24}
  service:    {role: service,    subnet: 192.168.90.0/24}
  management: {role: management, subnet: 10.95.4.0/24}

stack: {kind: patroni, ttl: 20s, loop_wait: 4s, retry_timeout: 5s, watchdog: required}

fencing: {method: none}

form_deadline: 240s

services:
  pg:
    group:
      - {kind: vip, address: 192.168.90.150}
      - {kind: resource, daemon: patroni-postgresql}
    failover_budget: 75s
