# yaml-language-server: $schema=topology.schema.json
# A classic MySQL pair: Heartbeat with haresources, DRBD with protocol C and a shared secret, a ping group with ipfail,
# and no STONITH. Failback is off, so that one failure does not cause two outages.
name: mysql-drbd-heartbeat
description: Two nodes; MariaDB on ext3 on DRBD (protocol C), VIP; heartbeat (haresources), ping group, no fencing

nodes:
  vm01: {}
  vm02: {}
  gw-01: {role: real-server, memory: 256M}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.79.1.0/24}
  service:    {role: service,    subnet: 192.168.63.0/24}
  storage:    {role: storage,    subnet: 10.79.3.0/24}
  management: {role: management, subnet: 10.79.4.0/24}

storage:
  drbd:
    - {name: r, size: 256M, filesystem: ext3, protocol: C, shared_secret: true, timeout: 2s, connect_int: 3s, ping_int: 3s}

stack:
  kind: heartbeat
  keepalive: 500ms
  warntime: 1500ms
  deadtime: 3s
  initdead: 20s
  media: ucast
  auth: sha1
  ping_group: {gateways: [client, gw-01]}
  ipfail: true

fencing:
  method: none

limits:
  - reason: Without fencing, a node that falls silent keeps the service while its peer takes it too.
    faults: [split, hang, stun, stun-again, cpu-overload, cpu-slow, memory-pressure, daemon-kill, daemon-hang, daemon-respawn-loop]
  - reason: Heartbeat with haresources does not monitor its resources.
    faults: [service-kill, service-hang, vip-removed, nfs-stale]

services:
  mysql:
    group:
      # In haresources: vm01 drbddisk::r Filesystem::/dev/drbd0::/data::ext3 VIP mysql
      - {kind: filesystem, drbd: r, mountpoint: /data, monitor_depth: 20}
      - {kind: vip, address: 192.168.63.150}
      - {kind: daemon, name: mariadb, agent: "lsb:mariadb"}
    domain: {nodes: [vm01, vm02], ordered: true, failback: false}
    failover_budget: 30s
