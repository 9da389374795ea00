# yaml-language-server: $schema=topology.schema.json
# Redis with a Sentinel on each of three nodes. keepalived holds the VIP on the node that Sentinel calls the master.
name: redis-sentinel
description: Three nodes; Redis with two replicas, VIP on the master; Redis Sentinel

nodes:
  redis-01: {memory: 256M}
  redis-02: {memory: 256M}
  redis-03: {memory: 256M}

networks:
  service:    {role: service,    subnet: 192.168.104.0/24}
  management: {role: management, subnet: 10.104.4.0/24}

stack:
  kind: sentinel
  down_after: 5s
  failover_timeout: 10s
  persistence: always
  # A master that is cut off from its replicas refuses writes after 3 s, which bounds the loss.
  redis: {min-replicas-to-write: 1, min-replicas-max-lag: 3}

fencing: {method: none}

limits:
  - reason: Without fencing, a paused primary resumes beside its successor.
    faults: [hang, stun, stun-again]

services:
  redis:
    group:
      - {kind: resource, daemon: redis-sentinel}
      - {kind: vip, address: 192.168.104.150}
    domain: {ordered: false}
    failover_budget: 45s
    # Replication is asynchronous, and an old master accepts writes until it learns of the new one.
    guarantees: {single_primary: false, rpo: 10s, write_quorum: 2}
