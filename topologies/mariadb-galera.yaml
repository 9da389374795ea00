# yaml-language-server: $schema=topology.schema.json
# MariaDB Galera. Every node accepts writes, and the VIP is on one of them. The application is declared in
# harness/fenceline/applications/galera.yaml.
name: mariadb-galera
description: Three nodes; MariaDB Galera, VIP on one synced node; Pacemaker with the galera agent, fence_ipmilan

nodes:
  db-01: {memory: 768M}
  db-02: {memory: 768M}
  db-03: {memory: 768M}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.103.1.0/24}
  service:    {role: service,    subnet: 192.168.103.0/24}
  management: {role: management, subnet: 10.103.4.0/24}

stack:
  kind: pacemaker
  token: 1s
  dc_deadtime: 2s
  resource_stickiness: 100
  properties: {node-health-strategy: migrate-on-red}
  resource_defaults: {failure-timeout: 30s}
  # Otherwise no monitor notices that a node has lost the service network.
  ping: {hosts: [client], rule: relocate, attempts: 1, timeout: 1s, monitor: 5s, dampen: 8s}

fencing: {method: ipmi, action: reboot, power_wait: 0s}

form_deadline: 240s

services:
  mysql:
    group:
      - kind: resource
        daemon: galera
        monitor: 10s
        extra:
          meta: {promoted-max: 3, notify: false}
          operations:
            # A promotion includes the copy of all data from another node.
            promote: {timeout: 120s}
            # The server's shutdown may hang on a full disk, and the VIP moves only after it.
            demote: {timeout: 20s, on-fail: fence}
      - {kind: vip, address: 192.168.103.150, extra: {parameters: {nic: eth1}}}
    domain: {ordered: false}
    failover_budget: 60s
    guarantees:
      single_primary: false
      vip_reads: {max_staleness: 0s, monotonic: true, linearizable: true}
      node_reads: {max_staleness: 0s, monotonic: true, linearizable: true}
  # A server with a full disk rejects writes but stays synced, and the galera agent's monitor writes nothing.
  health:
    active: all
    meta: {allow-unhealthy-nodes: true}
    group:
      - kind: resource
        agent: ocf:pacemaker:SysInfo
        monitor: 10s
        # Stopping the server frees 40 MB, which must not make the node healthy again.
        parameters: {disks: /srv/mysql, min_disk_free: 64M, disk_unit: M, delay: 1s}
