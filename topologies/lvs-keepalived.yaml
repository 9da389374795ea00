# yaml-language-server: $schema=topology.schema.json
# A load balancer pair, keepalived with IPVS (direct routing), in front of two web servers.
name: lvs-keepalived
description: Two directors and two real servers; VIP by VRRP, IPVS with health checks; keepalived

nodes:
  lb1: {memory: 256M}
  lb2: {memory: 256M}
  www1: {role: real-server, memory: 256M}
  www2: {role: real-server, memory: 256M}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.75.1.0/24}
  service:    {role: service,    subnet: 192.168.70.0/24}
  management: {role: management, subnet: 10.75.4.0/24}

stack:
  kind: keepalived
  # At 200 ms, a congested link delays the advertisements enough to give the address two owners.
  advert_interval: 1s
  transport: unicast
  # Over a link of their own, the loss of that one link would give the address two owners, or none.
  adverts_on: service
  extra:
    global_defs:
      # The first gratuitous ARPs may be lost while the switch starts, so repeat them a second later.
      vrrp_garp_master_delay: 1
      # Unicast advertisements reach a peer that has just booted only after the next ARP request, up to a second later.
      vrrp_startup_delay: 2

fencing: {method: none}

limits:
  - reason: Without fencing, a node that falls silent keeps the service while its peer takes it too.
    faults: [split, hang, stun, stun-again, cpu-overload, cpu-slow, memory-pressure, daemon-kill, daemon-hang, daemon-respawn-loop]

services:
  web:
    group:
      - {kind: vip, address: 192.168.70.200}
      - {kind: virtual-server, port: 80, real_servers: [www1, www2], algorithm: rr, check: http, interval: 1s, timeout: 1s}
    domain: {nodes: [lb1, lb2], ordered: true, failback: false}
    failover_budget: 10s
