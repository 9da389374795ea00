# yaml-language-server: $schema=topology.schema.json
# Two web servers with the site on an NFS export that only the active node mounts. The stack is classic Heartbeat
# (ha.cf, haresources), with a ping node as tie breaker and no STONITH.
name: web-nfs-heartbeat
description: Two nodes and an NFS server; export, VIP, nginx; heartbeat (haresources), ping node, no fencing

nodes:
  node1: {}
  node2: {}
  nfs-01: {role: storage, memory: 256M}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.74.1.0/24}
  service:    {role: service,    subnet: 192.168.60.0/24}
  storage:    {role: storage,    subnet: 10.74.3.0/24}
  management: {role: management, subnet: 10.74.4.0/24}

storage:
  nfs:
    server: nfs-01
    timeo: 5s
    grace: 10s
    version: "4.2"
    exports:
      - {name: htdoc, size: 64M}

stack:
  kind: heartbeat
  # The cluster that this one is modelled on has 1500 ms, 3 s and 6 s.
  keepalive: 500ms
  warntime: 1500ms
  deadtime: 3s
  initdead: 20s
  media: mcast
  auth: sha1
  ping: [client]
  ipfail: true

fencing:
  method: none

limits:
  - reason: Without fencing, a node that falls silent keeps the service while its peer takes it too.
    faults: [split, hang, stun, stun-again, cpu-overload, cpu-slow, memory-pressure, daemon-kill, daemon-hang, daemon-respawn-loop]
  - reason: Heartbeat with haresources does not monitor its resources.
    faults: [service-kill, service-hang, vip-removed, nfs-stale]

services:
  web:
    group:
      - {kind: vip, address: 192.168.60.200}
      - {kind: filesystem, export: htdoc, mountpoint: /var/www/html, monitor_depth: 20}
      - {kind: daemon, name: nginx}
    domain: {nodes: [node1, node2], ordered: true, failback: true}
    failover_budget: 30s
