name: web-iscsi
description: Two nodes and a storage host; ext4 on iSCSI, VIP, nginx; Pacemaker, fence_ipmilan
mistakes: []
attached: false
guest:
  release: bookworm
  packages: []
  debs: []
  sources: []
  files: {}
  run: []
upgrade: null
journal: volatile
nodes:
  rs-01:
    role: cluster
    votes: 1
    memory: 536870912
    cpu_slowdown: 1.0
    rc_local: []
    guest: null
    networks: null
    addresses: {}
    bmc: null
  rs-02:
    role: cluster
    votes: 1
    memory: 536870912
    cpu_slowdown: 1.0
    rc_local: []
    guest: null
    networks: null
    addresses: {}
    bmc: null
  san-01:
    role: storage
    votes: 1
    memory: 268435456
    cpu_slowdown: 1.0
    rc_local: []
    guest: null
    networks: null
    addresses: {}
    bmc: null
networks:
  heartbeat:
    role: heartbeat
    subnet: 10.71.1.0/24
    subnet6: null
    bond: null
    device: null
    link_quality: null
  service:
    role: service
    subnet: 192.168.98.0/24
    subnet6: null
    bond: null
    device: null
    link_quality: null
  storage:
    role: storage
    subnet: 10.71.3.0/24
    subnet6: null
    bond: null
    device: null
    link_quality: null
  management:
    role: management
    subnet: 10.71.4.0/24
    subnet6: null
    bond: null
    device: null
    link_quality: null
storage:
  iscsi:
    target: san-01
    luns:
    - name: www
      size: 67108864
      filesystem: ext4
      files: {}
      clustered_lvm: false
      journals: null
    replacement_timeout: 5s
    noop_interval: 2s
    noop_timeout: 2s
    multipath: null
  nfs: null
  drbd: []
stack:
  kind: pacemaker
  start: boot
  token: 1s
  consensus: null
  join: null
  dc_deadtime: 2s
  quorum:
    policy: two_node
    device: null
    algorithm: ffsplit
    tie_breaker: lowest
    device_timeout: 3s
    sync_timeout: 6s
    connect_timeout: 2s
    heuristics: null
    auto_tie_breaker: null
    last_man_standing: false
    last_man_standing_window: 10s
    wait_for_all: true
    without_quorum: stop
    stop_within: 20s
  resource_stickiness: 100
  migration_threshold: 0
  start_failure_is_fatal: true
  secauth: true
  corosync: {}
  properties: {}
  resource_defaults:
    failure-timeout: 30s
  operation_defaults: {}
  ping:
    hosts:
    - client
    rule: relocate
    min_reachable: 1
    services: []
    multiplier: 1
    attempts: 1
    timeout: 1s
    dampen: 8s
    monitor: 5s
  config: null
  resource_ids: {}
  promoted_clones: {}
  avoids: {}
  cloned_ports: []
  expected_down: []
  dlm:
    post_join_delay: 30s
    fencing: true
fencing:
  method: ipmi
  levels: []
  pdus: {}
  bmc_supply: own
  cut_time: 0ms
  sbd: null
  action: reboot
  delay:
    rs-02: 4s
  delay_max: 0ms
  priority_delay: 0ms
  timeout: 60s
  monitor_interval: 0ms
  extra: {}
services:
  web:
    group:
    - kind: filesystem
      lun: www
      export: null
      drbd: null
      mountpoint: /srv/www
      options: noatime
      monitor: 5s
      monitor_depth: 20
      extra:
        parameters: {}
        meta: {}
        operations: {}
    - kind: vip
      address: 192.168.98.244
      probe_port: null
      monitor: 5s
      extra:
        parameters:
          nic: eth1
        meta: {}
        operations: {}
    - kind: daemon
      name: nginx
      agent: ocf:heartbeat:nginx
      port: 80
      document_root: null
      sync: true
      real_servers: []
      grace: 10s
      monitor: 2s
      deep_monitor: 10s
      probe_interval: null
      extra:
        parameters: {}
        meta: {}
        operations: {}
    active: one
    domain:
      nodes:
      - rs-01
      - rs-02
      ordered: true
      restricted: false
      failback: false
    failover_budget: 30s
    guarantees: null
    client: null
    mistakes: []
    recovery: restart
    after: []
    colocated_with: []
    apart_from: []
    meta: {}
survivor: any
boot_time: 0ms
cpu_cost: free
parallel_machines: null
boot_deadline: 120s
form_deadline: 120s
