name: haproxy-keepalived
description: Two directors with HAProxy and two real servers; VIP by VRRP, preempting,
  multicast; keepalived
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
    subnet: 10.76.1.0/24
    subnet6: null
    bond: null
    device: null
    link_quality: null
  service:
    role: service
    subnet: 192.168.71.0/24
    subnet6: null
    bond: null
    device: null
    link_quality: null
  management:
    role: management
    subnet: 10.76.4.0/24
    subnet6: null
    bond: null
    device: null
    link_quality: null
storage:
  iscsi: null
  nfs: null
  drbd: []
stack:
  kind: keepalived
  start: boot
  advert_interval: 200ms
  transport: multicast
  adverts_on: service
  check_interval: 1s
  check: script
  check_weight: 0
  preempt_delay: 0ms
  track_scripts:
    answers:
      script: /usr/bin/sh -c 'echo show info | socat - /run/fenceline/haproxy.sock
        | grep -q Pid'
      interval: 1s
      fall: 2
      rise: 1
      weight: 0
      services: []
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
      address: 192.168.71.200
      probe_port: null
      monitor: 5s
      extra:
        parameters: {}
        meta: {}
        operations: {}
    - kind: daemon
      name: haproxy
      agent: ocf:heartbeat:nginx
      port: 80
      document_root: null
      sync: true
      real_servers:
      - www1
      - www2
      grace: 10s
      monitor: 1s
      deep_monitor: 0ms
      probe_interval: null
      extra:
        parameters: {}
        meta: {}
        operations: {}
    active: one
    domain:
      nodes:
      - lb1
      - lb2
      ordered: true
      restricted: false
      failback: true
    failover_budget: 10s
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
