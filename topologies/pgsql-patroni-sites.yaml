# yaml-language-server: $schema=topology.schema.json
# Patroni and etcd with one member in each of three sites. A commit waits for one other site, so any site may be lost.
name: pgsql-patroni-sites
description: Three nodes in three sites; PostgreSQL with synchronous replication, VIP on the primary; Patroni with etcd

nodes:
  db-a: {site: A}
  db-b: {site: B}
  db-c: {site: C}

networks:
  service:    {role: service,    subnet: 192.168.111.0/24}
  management: {role: management, subnet: 10.111.4.0/24}

site_links:
  - {latency: 5ms, bandwidth: 1Gbit}

stack: {kind: patroni, ttl: 20s, loop_wait: 4s, retry_timeout: 5s, watchdog: required, synchronous_mode: strict}

fencing: {method: none}

form_deadline: 240s

services:
  pgsql:
    group:
      - {kind: resource, daemon: postgresql-patroni}
      - {kind: vip, address: 192.168.111.150}
    domain: {ordered: false}
    failover_budget: 60s
    guarantees: {write_quorum: 2}
