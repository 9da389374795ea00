# yaml-language-server: $schema=topology.schema.json
# A highly available NFS server. The export, the client state and the address move together. A client writes records to
# a hard mount.
name: ha-nfs
description: Two nodes, a storage host, a client; NFS server, export on ext4 on iSCSI, VIP; Pacemaker, fence_ipmilan

nodes:
  nfs-01: {}
  nfs-02: {}
  san-01: {role: storage, memory: 256M}
  app-01: {role: client, memory: 256M}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.77.1.0/24}
  service:    {role: service,    subnet: 192.168.72.0/24}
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
      - {name: data, size: 64M, filesystem: ext4}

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
  delay: {nfs-02: 4s}

services:
  nfs:
    group:
      - {kind: filesystem, lun: data, mountpoint: /srv/nfs, monitor_depth: 20}
      # Each monitor operation costs the resource agent a second of CPU time.
      # The grace period begins before the address is up, so locks are lost if it is shorter than the rest of a
      # takeover. It ends early once all clients have reclaimed their state.
      - {kind: daemon, name: nfs-server, monitor: 5s, grace: 45s}
      - {kind: export}
      # Without nic, a stop leaves the address on an interface that is down.
      # Without arp_count_refresh, routers never learn of a node that won a fence race while its cables were cut.
      - {kind: vip, address: 192.168.72.244, extra: {parameters: {nic: eth1, arp_count_refresh: 1}}}
    client: {node: app-01, timeo: 1s}
    domain: {nodes: [nfs-01, nfs-02], ordered: true, failback: false}
    failover_budget: 45s
