# yaml-language-server: $schema=topology.schema.json
# A web site on an iSCSI disk, for rolling upgrades from Debian 12 to 13 (Pacemaker 2 to 3).
name: web-upgrade
description: web-iscsi, to be upgraded from Debian 12 to 13 (Pacemaker 2 to 3)

guest: {release: bookworm}
upgrade: {release: trixie}

nodes:
  rs-01: {}
  rs-02: {}
  san-01: {role: storage, memory: 256M}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.71.1.0/24}
  service:    {role: service,    subnet: 192.168.98.0/24}
  storage:    {role: storage,    subnet: 10.71.3.0/24}
  management: {role: management, subnet: 10.71.4.0/24}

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
  resource_defaults: {failure-timeout: 20s}
  # Otherwise no monitor notices that a node has lost the service network. dampen waits for the results of all
  # nodes, so that nothing moves for one lost ping or if the pinged host itself is down.
  ping: {hosts: [client], rule: relocate, attempts: 1, timeout: 1s, monitor: 5s, dampen: 8s}

fencing:
  method: ipmi
  power_wait: 0s
  delay: {rs-02: 4s}

services:
  web:
    group:
      - {kind: filesystem, lun: www, mountpoint: /srv/www, monitor_depth: 20}
      # Without nic, a stop leaves the address on an interface that is down.
      # Without arp_count_refresh, routers never learn of a node that won a fence race while its cables were cut.
      - {kind: vip, address: 192.168.98.244, extra: {parameters: {nic: eth1, arp_count_refresh: 1}}}
      # Without the deep monitor, an nginx that hangs or has no workers counts as healthy.
      - {kind: daemon, name: nginx, deep_monitor: 10s}
    domain: {nodes: [rs-01, rs-02], ordered: true, failback: false}
    failover_budget: 30s
