# yaml-language-server: $schema=topology.schema.json
# An application of your own: its program and its systemd unit are in the folder orders/. See
# docs/how-to/own-application.md.
name: orders-drbd
description: Two nodes; a program and a systemd unit from files, on ext4 on DRBD, VIP; Pacemaker, fence_ipmilan

nodes:
  node1:
    rc_local: &workarounds
      # Debian 13's DRBD waits 91 s for a fenced peer, because it cannot read Pacemaker 3's timestamps (defects.md).
      - >-
        sed -i -e 's| in_ccm=$x ;;| in_ccm=${x/#[1-9]*/true}; in_ccm=${in_ccm/#0/false} ;;|'
        -e 's| crmd=$x ;;| crmd=${x/#[1-9]*/online}; crmd=${crmd/#0/offline} ;;|' /lib/drbd/crm-fence-peer.sh
  node2: {rc_local: *workarounds}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.76.1.0/24}
  service:    {role: service,    subnet: 192.168.76.0/24}
  storage:    {role: storage,    subnet: 10.76.3.0/24}
  management: {role: management, subnet: 10.76.4.0/24}

storage:
  drbd:
    - {name: r0, size: 64M, protocol: C, fencing: resource-and-stonith, resync_rate: 10M,
       timeout: 2s, connect_int: 3s, ping_int: 3s}

# shipped-topologies.md in the reference explains failure-timeout, ping and nic.
stack:
  kind: pacemaker
  token: 3s
  dc_deadtime: 2s
  resource_stickiness: 100
  quorum: {policy: two_node}
  resource_defaults: {failure-timeout: 30s}
  ping: {hosts: [client], rule: relocate, attempts: 1, timeout: 1s, monitor: 5s, dampen: 8s}

fencing:
  method: ipmi
  power_wait: 0s
  delay: {node2: 4s}

limits:
  - reason: The monitor of a systemd unit asks only whether it runs, and sends no request.
    faults: [service-hang]

services:
  orders:
    domain: {nodes: [node1, node2], ordered: true, failback: false}
    failover_budget: 45s
    group:
      - {kind: filesystem, drbd: r0, mountpoint: /srv/orders, monitor_depth: 20}
      - {kind: vip, address: 192.168.76.244, extra: {parameters: {nic: eth1, arp_count_refresh: 1}}}
      - kind: resource
        agent: systemd:orders
        port: 8080
        probe: {http: /health}
        files:
          /usr/local/bin/orders: {source: orders/orders}
          /etc/systemd/system/orders.service: {source: orders/orders.service}
        records:
          write: {http: POST /orders, body: "@record@"}
          read: {http: GET /orders}
