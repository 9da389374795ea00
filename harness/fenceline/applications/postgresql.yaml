# Debian's PostgreSQL, with its data on the group's file system. The clients' query returns the answering node.
agent: ocf:heartbeat:pgsql
port: 5432
process: postgres
writable: true
packages: [postgresql]
probe: {pgsql: show cluster_name}
parameters:
  pgctl: /usr/local/pgsql/bin/pg_ctl
  psql: /usr/bin/psql
  pgdata: "@mountpoint@/pgsql"
  pgport: "@port@"
  config: /etc/fenceline/postgresql.conf
  socketdir: /run/postgresql
  logfile: /var/log/postgresql/fenceline.log
files:
  /etc/fenceline/postgresql.conf: |
    data_directory = '@mountpoint@/pgsql'
    hba_file = '/etc/fenceline/pg_hba.conf'
    ident_file = '/dev/null'
    listen_addresses = '*'
    port = @port@
    unix_socket_directories = '/run/postgresql'
    max_connections = 400
    shared_buffers = 32MB
    # files: shared memory of POSIX is not there before systemd has mounted it
    dynamic_shared_memory_type = mmap
    include '/etc/fenceline/postgresql-node.conf'
  # The fabric is isolated, so there is no password.
  /etc/fenceline/pg_hba.conf: |
    local all all trust
    host all all all trust
setup:
  - ln -sfn /usr/lib/postgresql/[0-9]* /usr/local/pgsql  # each release has another version
  - install -d -o postgres -g postgres /run/postgresql /var/log/postgresql
  - printf "cluster_name = '%s'\n" "$(cat /etc/hostname)" > /etc/fenceline/postgresql-node.conf
prepare:
  creates: "@mountpoint@/pgsql/PG_VERSION"
  run: >-
    rm -rf @mountpoint@/pgsql && install -d -o postgres -g postgres -m 700 @mountpoint@/pgsql &&
    runuser -u postgres -- /usr/local/pgsql/bin/initdb --no-locale -E UTF8 -A trust --no-sync
    -D @mountpoint@/pgsql && sync -f @mountpoint@
