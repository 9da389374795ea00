# ledger-drbd with the timeouts of Corosync, Pacemaker, DRBD and fence_ipmilan at their defaults.
name: drbd-defaults
description: Two nodes; a ledger on ext4 on DRBD (protocol C), VIP; Pacemaker, fence_ipmilan

nodes:
  node1: {}
  node2: {}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.75.1.0/24}
  service:    {role: service,    subnet: 192.168.75.0/24}
  storage:    {role: storage,    subnet: 10.75.3.0/24}
  management: {role: management, subnet: 10.75.4.0/24}

storage:
  drbd:
    - {name: r0, size: 64M, filesystem: ext4, protocol: C, fencing: resource-and-stonith, resync_rate: 10M}

stack:
  kind: pacemaker
  resource_stickiness: 100
  quorum: {policy: two_node}

fencing:
  method: ipmi
  action: reboot
  delay: {node2: 4s}

services:
  ledger:
    group:
      - {kind: filesystem, drbd: r0, mountpoint: /srv/ledger, monitor_depth: 20}
      # Without nic, a stop leaves the address on an interface that is down.
      # Without arp_count_refresh, routers never learn of a node that won a fence race while its cables were cut.
      - {kind: vip, address: 192.168.75.244, extra: {parameters: {nic: eth1, arp_count_refresh: 1}}}
      # Without the deep monitor, a ledger that hangs counts as healthy.
      - {kind: daemon, name: ledger, agent: "ocf:fenceline:ledger", deep_monitor: 5s}
    domain: {nodes: [node1, node2], ordered: true, failback: false}
    failover_budget: 45s
