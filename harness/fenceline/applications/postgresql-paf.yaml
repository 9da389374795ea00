# PostgreSQL with streaming replication, under PostgreSQL Automatic Failover (PAF). The replicas connect to the VIP.
# To change a setting, override the file /etc/fenceline/replication.conf.
agent: ocf:heartbeat:pgsqlms
promotable: true
port: 5432
process: postgres
writable: true
packages: [postgresql, resource-agents-paf]
local_disk: {mountpoint: /srv/pgsql}
# Clients need the primary, so the query divides by zero on a replica.
probe: {pgsql: "select current_setting('cluster_name'), 1 / (not pg_is_in_recovery())::int"}
# Each probe starts a server process. On uml, more probes overload the primary.
probe_interval: 500ms
parameters:
  bindir: /usr/local/pgsql/bin
  pgdata: "@mountpoint@/data"
  pghost: /run/postgresql
  pgport: "@port@"
files:
  /etc/fenceline/replication.conf: |
    # A commit waits until one of the replicas has it on its disk.
    synchronous_standby_names = 'ANY 1 (*)'
    # Otherwise a primary that is cut off waits a minute for its replicas when it is demoted.
    wal_sender_timeout = 15s
  /etc/fenceline/postgresql.conf: |
    hba_file = '/etc/fenceline/pg_hba.conf'
    ident_file = '/dev/null'
    listen_addresses = '*'
    port = @port@
    unix_socket_directories = '/run/postgresql'
    max_connections = 200
    shared_buffers = 16MB
    # POSIX shared memory does not exist before systemd has mounted it.
    dynamic_shared_memory_type = mmap
    wal_keep_size = 64MB
    max_wal_size = 128MB
    wal_retrieve_retry_interval = 1s
    # Otherwise a replica waits a minute for a primary that has lost its power, and commits wait with it.
    wal_receiver_timeout = 10s
    client_connection_check_interval = 1s
    logging_collector = on
    log_directory = '/var/log/postgresql'
    log_filename = 'fenceline.log'
    log_min_messages = log
    include '/etc/fenceline/postgresql-node.conf'
    include '/etc/fenceline/replication.conf'
  # The networks are isolated, so there is no password. PAF requires that a node cannot replicate from itself.
  /etc/fenceline/pg_hba.conf: |
    local all all trust
    host all all all trust
    host replication all @address@/32 reject
    host replication all all trust
  # PAF leaves it to the administrator to rebuild a node whose data may have diverged. Pacemaker then starts the copy.
  /etc/fenceline/rebuild: |
    PATH=/usr/local/pgsql/bin:$PATH
    cd @mountpoint@ && rm -rf new || exit
    timeout 60 pg_basebackup -h @address@ -p @port@ -D new -c fast --no-manifest && touch new/standby.signal || exit
    ! pgrep -x postgres >/dev/null || pg_ctl stop -D data -m immediate || exit
    rm -rf data && mv new data && sync -f .
  # A node that boots may have crashed as the primary.
  /etc/fenceline/rejoin: |
    cd @mountpoint@ || exit 0
    [ ! -e data/postmaster.pid ] || ! pgrep -x postgres >/dev/null || exit 0
    [ -e data/postmaster.opts ] || [ -e data/backup_label ] || exit 0  # it has never run
    ready() { /usr/local/pgsql/bin/pg_isready -q -t 1 -h @address@ -p @port@; }
    while ! ready; do [ $SECONDS -lt 30 ] || exit 0; sleep 1; done
    . /etc/fenceline/rebuild
  # A primary that was cut off is demoted without a reboot. PostgreSQL logs that it cannot follow the new timeline.
  /etc/systemd/system/rebuild-diverged.service: |
    [Service]
    User=postgres
    ExecStart=/bin/bash -c 'grep -q "forked off" <(tail -n 0 -F /var/log/postgresql/fenceline.log) && . /etc/fenceline/rebuild'
    Restart=always
    RestartSec=5
  /etc/systemd/system/corosync.service.d/rejoin.conf: |
    [Unit]
    Wants=rebuild-diverged.service
    [Service]
    ExecStartPre=-/usr/sbin/runuser -u postgres -- /bin/bash /etc/fenceline/rejoin
    TimeoutStartSec=180
setup:
  - ln -sfn /usr/lib/postgresql/[0-9]* /usr/local/pgsql  # each release has another version
  - install -d -o postgres -g postgres /run/postgresql /var/log/postgresql @mountpoint@
  # A replica that connects to a primary that hangs ignores connect_timeout. Only a keepalive ends that wait.
  - >-
    printf "cluster_name = '%s'\nprimary_conninfo = 'host=@address@ port=@port@ connect_timeout=2 keepalives_idle=2
    keepalives_interval=2 application_name=%s'\n"
    "$(cat /etc/hostname)" "$(cat /etc/hostname)" > /etc/fenceline/postgresql-node.conf
  # All nodes start from the empty database that Debian's package has created in the guest image.
  - >-
    [ -e @mountpoint@/created ] || { cp -a /var/lib/postgresql/*/main @mountpoint@/data &&
    echo "include '/etc/fenceline/postgresql.conf'" > @mountpoint@/data/postgresql.conf &&
    rm -f @mountpoint@/data/postmaster.opts && touch @mountpoint@/created && sync -f @mountpoint@; }
