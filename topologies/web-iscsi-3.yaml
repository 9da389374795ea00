# yaml-language-server: $schema=topology.schema.json
# Three nodes with majority quorum and two heartbeat networks. The site is on an iSCSI disk.
name: web-iscsi-3
description: Three nodes, majority quorum, two corosync links, a storage host; Pacemaker, fence_ipmilan

nodes:
  node1: {}
  node2: {}
  node3: {}
  san-01: {role: storage, memory: 256M}

networks:
  heartbeat-a: {role: heartbeat,  subnet: 10.72.1.0/24}
  heartbeat-b: {role: heartbeat,  subnet: 10.72.2.0/24}
  service:     {role: service,    subnet: 192.168.30.0/24}
  storage:     {role: storage,    subnet: 10.72.3.0/24}
  management:  {role: management, subnet: 10.72.4.0/24}

storage:
  iscsi:
    target: san-01
    noop_interval: 2s
    noop_timeout: 2s
    replacement_timeout: 5s
    login_timeout: 3s
    login_retries: 600
    luns:
      - {name: www, size: 64M, filesystem: ext4}

stack:
  kind: pacemaker
  token: 1s
  dc_deadtime: 2s
  resource_stickiness: 100
  quorum: {policy: majority}
  # Otherwise a start that failed during a short storage outage keeps the service off that node until a cleanup.
  resource_defaults: {failure-timeout: 20s}
  # Otherwise no monitor notices that a node has lost the service network. dampen waits for the results of all
  # nodes, so that nothing moves for one lost ping or if the pinged host itself is down.
  ping: {hosts: [client], rule: relocate, attempts: 1, timeout: 1s, monitor: 5s, dampen: 8s}

fencing:
  method: ipmi
  power_wait: 0s
  action: reboot

services:
  webservice:
    group:
      - {kind: filesystem, lun: www, mountpoint: /srv/www, monitor_depth: 20}
      # Without nic, a stop leaves the address on an interface that is down.
      - {kind: vip, address: 192.168.30.230, extra: {parameters: {nic: eth2}}}
      # Without the deep monitor, an nginx that hangs or has no workers counts as healthy.
      - {kind: daemon, name: nginx, deep_monitor: 10s}
    domain: {nodes: [node1, node2, node3], ordered: true, failback: false}
    failover_budget: 30s
