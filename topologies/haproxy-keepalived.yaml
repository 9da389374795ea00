# yaml-language-server: $schema=topology.schema.json
# A load balancer pair. HAProxy runs on both directors, and keepalived moves the address.
name: haproxy-keepalived
description: Two directors with HAProxy and two real servers; VIP by VRRP, preempting, multicast; keepalived

nodes:
  lb1: {memory: 256M}
  lb2: {memory: 256M}
  www1: {role: real-server, memory: 256M}
  www2: {role: real-server, memory: 256M}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.76.1.0/24}
  service:    {role: service,    subnet: 192.168.71.0/24}
  management: {role: management, subnet: 10.76.4.0/24}

stack:
  kind: keepalived
  # At 200 ms, a congested link delays the advertisements enough to give the address two owners.
  advert_interval: 1s
  transport: multicast
  adverts_on: service
  check_interval: 1s
  # The built-in check only looks for the process, so an HAProxy that hangs would keep the address.
  track_scripts:
    answers: {script: "/usr/bin/sh -c 'echo show info | socat - /run/fenceline/haproxy.sock | grep -q Pid'", fall: 2}
  extra:
    # The first gratuitous ARPs may be lost while the switch starts, so repeat them a second later.
    global_defs: {vrrp_garp_master_delay: 1}
    # With one retry and redispatch, a dead real server costs a request one timeout: the retry goes to another server.
    haproxy: {default-server: fall 1 rise 1, retries: 1, option: redispatch 1,
              timeout connect: 500ms, timeout client: 5s, timeout server: 2s}

fencing: {method: none}

limits:
  - reason: Without fencing, a node that falls silent keeps the service while its peer takes it too.
    faults: [split, hang, stun, stun-again, cpu-overload, cpu-slow, memory-pressure, daemon-kill, daemon-hang, daemon-respawn-loop]

services:
  web:
    group:
      - {kind: vip, address: 192.168.71.200}
      - {kind: daemon, name: haproxy, port: 80, real_servers: [www1, www2], monitor: 1s}
    domain: {nodes: [lb1, lb2], ordered: true, failback: true}
    failover_budget: 10s
