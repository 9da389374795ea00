# yaml-language-server: $schema=topology.schema.json
# PostgreSQL with synchronous streaming replication. The application is declared in
# harness/fenceline/applications/postgresql-paf.yaml.
name: pgsql-paf
description: Three nodes; PostgreSQL streaming replication, VIP on the primary; Pacemaker with PAF, fence_ipmilan

# With 512M, Corosync on the primary stalls for a second after a replica has copied the database.
nodes:
  db-01: {memory: 768M}
  db-02: {memory: 768M}
  db-03: {memory: 768M}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.101.1.0/24}
  service:    {role: service,    subnet: 192.168.101.0/24}
  management: {role: management, subnet: 10.101.4.0/24}

stack:
  kind: pacemaker
  token: 1s
  dc_deadtime: 2s
  resource_stickiness: 100
  # PAF refuses to promote a replica that is behind by failing the promotion. That must not ban the node for good.
  resource_defaults: {failure-timeout: 30s}
  # Otherwise no monitor notices that a node has lost the service network.
  ping: {hosts: [client], rule: relocate, attempts: 1, timeout: 1s, monitor: 5s, dampen: 8s}

fencing: {method: ipmi, action: reboot, power_wait: 0s}

services:
  pgsql:
    group:
      # Every operation on a PostgreSQL that hangs times out before its node is fenced.
      - kind: resource
        daemon: postgresql-paf
        extra: {operations: {monitor: {timeout: 10s}, notify: {timeout: 5s}, demote: {timeout: 10s}, stop: {timeout: 10s}}}
      # Without nic, a stop leaves the address on an interface that is down.
      - {kind: vip, address: 192.168.101.150, extra: {parameters: {nic: eth1}}}
    # PAF's promotion scores choose the primary.
    domain: {ordered: false}
    failover_budget: 60s
    guarantees:
      write_quorum: 2
      vip_reads: {max_staleness: 0s, monotonic: true, linearizable: true}
