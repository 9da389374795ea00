# yaml-language-server: $schema=topology.schema.json
# The ledger, whose client keeps writing, on a LUN that each node reaches over two storage networks.
name: ledger-multipath
description: Two nodes and a storage host; ext4 on multipath iSCSI, VIP, ledger; Pacemaker, fence_ipmilan

nodes:
  rs-01: {}
  rs-02: {}
  san-01: {role: storage, memory: 256M}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.107.1.0/24}
  service:    {role: service,    subnet: 192.168.107.0/24}
  path-a:     {role: storage,    subnet: 10.107.2.0/24}
  path-b:     {role: storage,    subnet: 10.107.3.0/24}
  management: {role: management, subnet: 10.107.4.0/24}

storage:
  iscsi:
    target: san-01
    login_timeout: 3s
    login_retries: 600
    luns:
      - {name: data, size: 64M, filesystem: ext4}
    # I/O on a lost path waits for the sum of these, and then takes the other path.
    noop_interval: 1s
    noop_timeout: 1s
    replacement_timeout: 1s
    multipath: {no_path_retry: fail, polling_interval: 2s}

stack:
  kind: pacemaker
  token: 1s
  dc_deadtime: 2s
  resource_stickiness: 100
  quorum: {policy: two_node}
  # Otherwise a start that failed during a short storage outage keeps the service off that node until a cleanup.
  resource_defaults: {failure-timeout: 30s}
  # Otherwise no monitor notices that a node has lost the service network.
  ping: {hosts: [client], rule: relocate, attempts: 1, timeout: 1s, monitor: 5s, dampen: 8s}

fencing:
  method: ipmi
  power_wait: 0s
  delay: {rs-02: 4s}

services:
  ledger:
    group:
      - {kind: filesystem, lun: data, mountpoint: /srv/ledger, monitor_depth: 20}
      # Without nic, a stop leaves the address on an interface that is down.
      # Without arp_count_refresh, routers never learn of a node that won a fence race while its cables were cut.
      - {kind: vip, address: 192.168.107.244, extra: {parameters: {nic: eth1, arp_count_refresh: 1}}}
      # Without the deep monitor, a ledger that hangs counts as healthy.
      - {kind: daemon, name: ledger, agent: "ocf:fenceline:ledger", deep_monitor: 5s}
    domain: {nodes: [rs-01, rs-02], ordered: true, failback: false}
    failover_budget: 45s
