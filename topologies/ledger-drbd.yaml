# yaml-language-server: $schema=topology.schema.json
# Two nodes without shared storage. A test application (ledger) stores numbered records on DRBD 8.4, with protocol C.
name: ledger-drbd
description: Two nodes; a ledger on ext4 on DRBD (protocol C), VIP; Pacemaker, fence_ipmilan

nodes:
  node1:
    rc_local: &workarounds
      # Debian 13's DRBD waits 91 s for a fenced peer, because it cannot read Pacemaker 3's timestamps (defects.md).
      - >-
        sed -i -e 's| in_ccm=$x ;;| in_ccm=${x/#[1-9]*/true}; in_ccm=${in_ccm/#0/false} ;;|'
        -e 's| crmd=$x ;;| crmd=${x/#[1-9]*/online}; crmd=${crmd/#0/offline} ;;|' /lib/drbd/crm-fence-peer.sh
  node2: {rc_local: *workarounds}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.75.1.0/24}
  service:    {role: service,    subnet: 192.168.75.0/24}
  storage:    {role: storage,    subnet: 10.75.3.0/24}
  management: {role: management, subnet: 10.75.4.0/24}

storage:
  drbd:
    # Without fencing, Pacemaker promotes a replica that has missed writes. The defaults of drbd.conf for the times
    # are 6, 10 and 10 s.
    - {name: r0, size: 64M, filesystem: ext4, protocol: C, fencing: resource-and-stonith, resync_rate: 10M,
       timeout: 2s, connect_int: 3s, ping_int: 3s}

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
    # A fenced node reboots within 3 s here, and its rejoining delays the start of the group.
    failover_budget: 45s
