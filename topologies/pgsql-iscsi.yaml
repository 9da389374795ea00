# yaml-language-server: $schema=topology.schema.json
# PostgreSQL with its data on an iSCSI disk. The application is declared in harness/fenceline/applications/postgresql.yaml.
name: pgsql-iscsi
description: Two nodes and a storage host; PostgreSQL on ext4 on iSCSI, VIP; Pacemaker, fence_ipmilan

nodes:
  db-01: {}
  db-02: {}
  san-01: {role: storage, memory: 256M}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.92.1.0/24}
  service:    {role: service,    subnet: 192.168.92.0/24}
  storage:    {role: storage,    subnet: 10.92.3.0/24}
  management: {role: management, subnet: 10.92.4.0/24}

storage:
  iscsi:
    target: san-01
    noop_interval: 2s
    noop_timeout: 2s
    replacement_timeout: 5s
    login_timeout: 3s
    login_retries: 600
    luns:
      - {name: data, size: 256M, filesystem: ext4}

stack:
  kind: pacemaker
  token: 1s
  dc_deadtime: 2s
  resource_stickiness: 100
  quorum: {policy: two_node}
  # Otherwise a start that failed during a short storage outage keeps the service off that node until a cleanup.
  resource_defaults: {failure-timeout: 30s}
  # Otherwise no monitor notices that a node has lost the service network. dampen waits for the results of all
  # nodes, so that nothing moves for one lost ping or if the pinged host itself is down.
  ping: {hosts: [client], rule: relocate, attempts: 1, timeout: 1s, monitor: 5s, dampen: 8s}

fencing:
  method: ipmi
  power_wait: 0s
  action: reboot
  delay: {db-02: 4s}

services:
  pgsql:
    group:
      - {kind: filesystem, lun: data, mountpoint: /srv/pgsql, monitor_depth: 20}
      # Without nic, a stop leaves the address on an interface that is down.
      # Without arp_count_refresh, routers never learn of a node that won a fence race while its cables were cut.
      - {kind: vip, address: 192.168.92.150, extra: {parameters: {nic: eth1, arp_count_refresh: 1}}}
      # The first start on a new disk creates the tables.
      # The agent never kills a PostgreSQL that hangs, so the monitor and the stop time out before its node is fenced.
      - {kind: resource, daemon: postgresql, extra: {operations: {monitor: {timeout: 10s}, stop: {timeout: 15s}}}}
    domain: {nodes: [db-01, db-02], ordered: true, failback: false}
    failover_budget: 45s
