# yaml-language-server: $schema=topology.schema.json
# A MySQL pair on Pacemaker, with its data on an iSCSI disk.
name: mysql-iscsi
description: Two nodes and a storage host; MariaDB on ext4 on iSCSI, VIP; Pacemaker, fence_ipmilan

nodes:
  node1: {}
  node2: {}
  san-01: {role: storage, memory: 256M}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.77.1.0/24}
  service:    {role: service,    subnet: 192.168.61.0/24}
  storage:    {role: storage,    subnet: 10.77.3.0/24}
  management: {role: management, subnet: 10.77.4.0/24}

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
  resource_defaults: {failure-timeout: 20s}
  # Otherwise no monitor notices that a node has lost the service network. dampen waits for the results of all
  # nodes, so that nothing moves for one lost ping or if the pinged host itself is down.
  ping: {hosts: [client], rule: relocate, attempts: 1, timeout: 1s, monitor: 5s, dampen: 8s}

fencing:
  method: ipmi
  power_wait: 0s
  action: reboot
  delay: {node2: 4s}

services:
  mysql:
    group:
      # Without nic, a stop leaves the address on an interface that is down.
      # Without arp_count_refresh, routers never learn of a node that won a fence race while its cables were cut.
      - {kind: vip, address: 192.168.61.150, extra: {parameters: {nic: eth1, arp_count_refresh: 1}}}
      - {kind: filesystem, lun: data, mountpoint: /data, monitor_depth: 20}
      # The plain monitor sees only that the process exists. The agent kills a hung server 5 s before the stop times out.
      - {kind: daemon, name: mariadb, deep_monitor: 7s, extra: {operations: {stop: {timeout: 15s}}}}
    domain: {nodes: [node1, node2], ordered: true, failback: false}
    failover_budget: 30s
