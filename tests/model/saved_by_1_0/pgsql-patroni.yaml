name: pgsql-patroni
description: Three nodes; PostgreSQL streaming replication, VIP on the primary; Patroni
  with etcd, watchdog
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
  db-01:
    role: cluster
    votes: 1
    memory: 536870912
    cpu_slowdown: 1.0
    rc_local: []
    guest: null
    networks: null
    addresses: {}
    bmc: null
  db-02:
    role: cluster
    votes: 1
    memory: 536870912
    cpu_slowdown: 1.0
    rc_local: []
    guest: null
    networks: null
    addresses: {}
    bmc: null
  db-03:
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
  service:
    role: service
    subnet: 192.168.102.0/24
    subnet6: null
    bond: null
    device: null
    link_quality: null
  management:
    role: management
    subnet: 10.102.4.0/24
    subnet6: null
    bond: null
    device: null
    link_quality: null
storage:
  iscsi: null
  nfs: null
  drbd: []
stack:
  kind: patroni
  start: boot
  ttl: 20s
  loop_wait: 4s
  retry_timeout: 5s
  safety_margin: 5s
  watchdog: required
  synchronous_mode: strict
  failsafe_mode: false
  maximum_lag_on_failover: 1048576
  parameters: {}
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
  pgsql:
    group:
    - kind: resource
      daemon: postgresql-patroni
      agent: systemd:patroni
      parameters: {}
      promotable: false
      local_disk:
        mountpoint: /srv/pgsql
        size: 536870912
      port: 5432
      process: postgres
      probe:
        pgsql: select current_setting('fenceline.node'), 1 / (not pg_is_in_recovery())::int
      probe_interval: 500ms
      writable: true
      packages:
      - postgresql-15
      files: {}
      setup:
      - install -d -o postgres -g postgres /run/postgresql @mountpoint@
      - '[ -e @mountpoint@/created ] || { cp -a /var/lib/postgresql/15/main @mountpoint@/data
        && runuser -u postgres -- touch @mountpoint@/data/postgresql.conf @mountpoint@/data/standby.signal
        && rm -f @mountpoint@/data/postmaster.opts && touch @mountpoint@/created &&
        sync -f @mountpoint@; }'
      prepare: null
      monitor: 5s
      extra:
        parameters: {}
        meta: {}
        operations: {}
    - kind: vip
      address: 192.168.102.150
      probe_port: null
      monitor: 5s
      extra:
        parameters: {}
        meta: {}
        operations: {}
    active: one
    domain:
      nodes: []
      ordered: false
      restricted: false
      failback: false
    failover_budget: 60s
    guarantees:
      single_primary: true
      rpo: 0ms
      write_quorum: 2
      vip_reads:
        max_staleness: 0ms
        monotonic: true
        linearizable: true
      node_reads:
        max_staleness: null
        monotonic: false
        linearizable: false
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
form_deadline: 240s
