name: lvs-keepalived
description: Two directors and two real servers; VIP by VRRP, IPVS with health checks;
  keepalived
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
  lb1:
    role: cluster
    votes: 1
    memory: 268435456
    cpu_slowdown: 1.0
    rc_local: []
    guest: null
    networks: null
    addresses: {}
    bmc: null
  lb2:
    role: cluster
    votes: 1
    memory: 268435456
    cpu_slowdown: 1.0
    rc_local: []
    guest: null
    networks: null
    addresses: {}
    bmc: null
  www1:
    role: real-server
    votes: 1
    memory: 268435456
    cpu_slowdown: 1.0
    rc_local: []
    guest: null
    networks: null
    addresses: {}
    bmc: null
  www2:
    role: real-server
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
    subnet: 10.75.1.0/24
    device: null
  service:
    role: service
    subnet: 192.168.70.0/24
    device: null
  management:
    role: management
    subnet: 10.75.4.0/24
    device: null
storage:
  iscsi: null
  nfs: null
  drbd: []
stack:
  kind: keepalived
  start: boot
  advert_interval: 200ms
  transport: unicast
  adverts_on: heartbeat
  check_interval: 1s
  check: script
  check_weight: 0
  preempt_delay: 0ms
  track_scripts: {}
  sync_groups: {}
  priorities: {}
  states: {}
  extra:
    global_defs: {}
    vrrp_instance: {}
    services: {}
    virtual_server: {}
    real_server: {}
    text: ''
  router_id_first: 51
fencing:
  method: none
  levels: []
  pdus: {}
  bmc_supply: own
  cut_time: 0ms
  sbd: null
  action: reboot
  delay: {}
  delay_max: 0ms
  priority_delay: 0ms
  timeout: 60s
  monitor_interval: 0ms
  extra: {}
services:
  web:
    group:
    - kind: vip
      address: 192.168.70.200
      monitor: 5s
      extra:
        parameters: {}
        meta: {}
        operations: {}
    - kind: virtual-server
      port: 80
      real_servers:
      - www1
      - www2
      algorithm: rr
      forwarding: dr
      check: http
      interval: 1s
      timeout: 1s
      retries: 1
    active: one
    domain:
      nodes:
      - lb1
      - lb2
      ordered: true
      restricted: false
      failback: false
    failover_budget: 10s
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
