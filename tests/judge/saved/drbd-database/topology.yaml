name: mysql-drbd
description: Two nodes; MariaDB on ext4 on DRBD (protocol C), VIP; Pacemaker, fence_ipmilan
mistakes: []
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
  node1:
    role: cluster
    votes: 1
    memory: 536870912
    cpu_slowdown: 1.0
    rc_local: []
    guest: null
    networks: null
    addresses: {}
    bmc: null
  node2:
    role: cluster
    votes: 1
    memory: 536870912
    cpu_slowdown: 1.0
    rc_local: []
    guest: null
    networks: null
    addresses: {}
    bmc: null
networks:
  heartbeat:
    role: heartbeat
    subnet: 10.78.1.0/24
    device: null
  service:
    role: service
    subnet: 192.168.62.0/24
    device: null
  storage:
    role: storage
    subnet: 10.78.3.0/24
    device: null
  management:
    role: management
    subnet: 10.78.4.0/24
    device: null
storage:
  iscsi: null
  nfs: null
  drbd:
  - name: r
    size: 268435456
    filesystem: ext4
    network: null
    protocol: C
    dual_primary: false
    shared_secret: true
    fencing: dont-care
    resync_rate: null
    after_sb_0pri: disconnect
    after_sb_1pri: disconnect
    after_sb_2pri: disconnect
    timeout: 2s
    connect_int: 3s
    ping_int: 3s
    monitor: 5s
stack:
  kind: pacemaker
  start: boot
  token: 1s
  consensus: null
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
  properties: {}
  resource_defaults: {}
  operation_defaults: {}
  ping: null
  config: null
  resource_ids: {}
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
    node2: 4s
  delay_max: 0ms
  priority_delay: 0ms
  timeout: 60s
  monitor_interval: 0ms
  extra: {}
services:
  mysql:
    group:
    - kind: filesystem
      lun: null
      export: null
      drbd: r
      mountpoint: /data
      options: noatime
      monitor: 5s
      monitor_depth: 20
      extra:
        parameters: {}
        meta: {}
        operations: {}
    - kind: vip
      address: 192.168.62.150
      monitor: 5s
      extra:
        parameters: {}
        meta: {}
        operations: {}
    - kind: daemon
      name: mariadb
      agent: ocf:heartbeat:mysql
      port: 3306
      document_root: null
      sync: false
      real_servers: []
      grace: 10s
      monitor: 2s
      extra:
        parameters: {}
        meta: {}
        operations: {}
    active: one
    domain:
      nodes:
      - node1
      - node2
      ordered: true
      restricted: false
      failback: false
    failover_budget: 45s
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
boot_deadline: 120s
form_deadline: 120s
