# yaml-language-server: $schema=topology.schema.json
# web-iscsi with two fencing levels. The BMC is tried first, but it loses power with its node. Each node has two power
# supplies on separate PDUs, and both outlets must be off.
name: web-iscsi-levels
description: Two nodes and a storage host; ext4 on iSCSI, VIP, nginx; Pacemaker, fencing levels of BMC and two PDUs

nodes:
  rs-01: {}
  rs-02: {}
  san-01: {role: storage, memory: 256M}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.77.1.0/24}
  service:    {role: service,    subnet: 192.168.97.0/24}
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
      - {name: www, size: 64M, filesystem: ext4}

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
  method: levels
  power_wait: 0s
  levels:
    - [ipmi]
    - [pdu-a, pdu-b]
  bmc_supply: node
  pdus:
    pdu-a: {outlets: {1: rs-01, 2: rs-02}}
    pdu-b: {outlets: {1: rs-01, 2: rs-02}}
  # Give up on a dead BMC after this time. Under Pacemaker, an agent ignores its own login_timeout and power_timeout.
  timeout: 20s
  extra:
    ipmi: {pcmk_reboot_retries: 1, pcmk_off_retries: 1}
  # In a split both nodes fence. The delay favours the node that runs the service.
  priority_delay: 4s

services:
  web:
    group:
      - {kind: filesystem, lun: www, mountpoint: /srv/www, monitor_depth: 20}
      # Without nic, a stop leaves the address on an interface that is down.
      # Without arp_count_refresh, routers never learn of a node that won a fence race while its cables were cut.
      - {kind: vip, address: 192.168.97.244, extra: {parameters: {nic: eth1, arp_count_refresh: 1}}}
      # Without the deep monitor, an nginx that hangs or has no workers counts as healthy.
      - {kind: daemon, name: nginx, deep_monitor: 10s}
    meta: {priority: 10}
    domain: {nodes: [rs-01, rs-02], ordered: true, failback: false}
    failover_budget: 45s
