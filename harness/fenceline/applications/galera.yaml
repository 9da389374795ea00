# MariaDB with Galera replication, under Pacemaker's galera agent. A promoted instance is a running server, so set
# extra.meta.promoted-max to the number of members. To change a setting, override the file /etc/fenceline/galera.cnf.
agent: ocf:heartbeat:galera
promotable: true
port: 3306
process: mariadbd
writable: true
local_disk: {mountpoint: /srv/mysql}
# The query reads a table, which a node refuses unless it is synced with a majority.
probe: {mysql: "SELECT CONCAT(@@hostname, LEFT(COUNT(*), 0)) FROM fenceline.registers"}
probe_interval: 100ms
parameters:
  wsrep_cluster_address: gcomm://@nodes@
  # mysqld_safe would hide a crash from Pacemaker by restarting the server.
  binary: /usr/sbin/mariadbd
  client_binary: /usr/bin/mariadb
  config: /etc/mysql/my.cnf
  datadir: "@mountpoint@/data"
  pid: /run/mysqld/mysqld.pid
  socket: /run/mysqld/mysqld.sock
  log: /var/log/mysql/error.log
  check_user: fenceline
files:
  /etc/fenceline/galera.cnf: |
    [mysqld]
    # A read first waits for all writes that the cluster has committed.
    wsrep_sync_wait=1
    innodb_flush_log_at_trx_commit=1
  /etc/mysql/my.cnf: |
    [client]
    socket=/run/mysqld/mysqld.sock
    [mysqld]
    port=@port@
    bind-address=0.0.0.0
    skip-name-resolve
    log-error=/var/log/mysql/error.log
    init-file=/etc/mysql/fenceline.sql
    innodb_buffer_pool_size=32M
    innodb_log_file_size=16M
    innodb_temp_data_file_path=ibtmp1:1M:autoextend
    innodb_autoinc_lock_mode=2
    key_buffer_size=1M
    aria_pagecache_buffer_size=4M
    performance_schema=OFF
    max_connections=400
    max_connect_errors=4294967295
    log_warnings=1
    binlog_format=ROW
    wsrep_on=ON
    wsrep_provider=/usr/lib/galera/libgalera_smm.so
    wsrep_provider_options="gcache.size=16M"
    wsrep_cluster_name=@service@
    wsrep_cluster_address=gcomm://@nodes@
    wsrep_sst_method=rsync
    # rsync does not flush the copy. After a power cut soon after it, the node would spread empty table definitions.
    wsrep_notify_cmd=/etc/fenceline/galera-notify
    !include /etc/fenceline/galera-node.cnf
    !include /etc/fenceline/galera-donor.cnf
    !include /etc/fenceline/galera.cnf
  /etc/fenceline/galera-donor.cnf: ""
  # A donor blocks its clients while rsync copies its data, so prefer a node without the VIP. The final comma allows
  # any other node as the last resort.
  /etc/fenceline/choose-donor: |
    owner=$(timeout 3 mariadb -h @address@ -P @port@ -u fenceline -Nse 'SELECT @@hostname') || exit 0
    donors=$(echo @nodes@ | tr , '\n' | grep -vxF -e "$owner" -e "$(cat /etc/hostname)" | tr '\n' ,)
    printf '[mysqld]\nwsrep_sst_donor=%s\n' "$donors" > /etc/fenceline/galera-donor.cnf
  /etc/systemd/system/corosync.service.d/choose-donor.conf: |
    [Service]
    ExecStartPre=-/bin/sh /etc/fenceline/choose-donor
  /etc/fenceline/galera-notify: |
    #!/bin/sh
    [ "$2" != joined ] || sync -f @mountpoint@
  # The networks are isolated, so there is no password.
  /etc/mysql/fenceline.sql: |
    SET SESSION wsrep_on=OFF;
    CREATE DATABASE IF NOT EXISTS fenceline;
    CREATE TABLE IF NOT EXISTS fenceline.ledger (sequence BIGINT UNSIGNED AUTO_INCREMENT PRIMARY KEY, id BIGINT, node VARCHAR(64));
    CREATE TABLE IF NOT EXISTS fenceline.registers (id BIGINT PRIMARY KEY, value BIGINT);
    CREATE USER IF NOT EXISTS fenceline@'%';
    GRANT SELECT, INSERT, UPDATE ON fenceline.* TO fenceline@'%';
setup:
  - install -d -o mysql -g mysql /run/mysqld /var/log/mysql
  - chmod 755 /etc/fenceline/galera-notify
  - >-
    printf '[mysqld]\nwsrep_node_address=%s\n' "$(getent hosts "$(cat /etc/hostname)" | cut -d ' ' -f 1)"
    > /etc/fenceline/galera-node.cnf
  # All nodes start from the system tables that Debian's package has created in the guest image.
  - >-
    [ -e @mountpoint@/created ] || { cp -a --sparse=always /var/lib/mysql @mountpoint@/data &&
    touch @mountpoint@/created && sync -f @mountpoint@; }
