# yaml-language-server: $schema=topology.schema.json
# Each node has a bond in the heartbeat network and one in the service network. A node without quorum resets itself.
name: web-bond
description: Three nodes with active-backup bonds; VIP, nginx; Pacemaker, diskless SBD, softdog

nodes:
  rs-01: {}
  rs-02: {}
  rs-03: {}

networks:
  # The ARP monitor also notices a leg that is dead while its link is up.
  heartbeat:  {role: heartbeat,  subnet: 10.106.1.0/24, device: bond0, bond: {monitor: arp, interval: 200ms}}
  service:    {role: service,    subnet: 192.168.106.0/24, device: bond1, bond: {monitor: mii}}
  management: {role: management, subnet: 10.106.4.0/24}

stack:
  kind: pacemaker
  # The bond needs up to four intervals to change its leg.
  token: 3s
  dc_deadtime: 2s
  resource_stickiness: 100
  resource_defaults: {failure-timeout: 30s}
  # Otherwise no monitor notices that a node has lost the service network.
  ping: {hosts: [client], rule: relocate, attempts: 1, timeout: 1s, monitor: 5s, dampen: 8s}

fencing:
  method: sbd
  # Otherwise a node that boots before the others have waited for its watchdog learns of its own fencing and stops.
  sbd: {watchdog_timeout: 5s, delay_start: 20s}

services:
  web:
    group:
      # Without nic, a stop leaves the address on an interface that is down.
      - {kind: vip, address: 192.168.106.244, extra: {parameters: {nic: bond1}}}
      - {kind: daemon, name: nginx, document_root: /srv/www, deep_monitor: 10s}
    domain: {nodes: [rs-01, rs-02, rs-03], ordered: true, failback: false}
    failover_budget: 45s
