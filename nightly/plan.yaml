# The campaign of script/nightly. It has all shipped topologies but web-16 and web-remote-30, on which one episode takes
# many minutes.
topologies:
- apache-iscsi
- gfs2-drbd
- gfs2-iscsi
- ha-nfs
- haproxy-keepalived
- kvm-machines
- kvm-ocfs2
- ledger-drbd
- ledger-iscsi
- ledger-multipath
- lvs-keepalived
- mariadb-galera
- mysql-drbd
- mysql-drbd-heartbeat
- mysql-iscsi
- orders-drbd
- pgsql-iscsi
- pgsql-paf
- pgsql-patroni
- podman-iscsi
- redis-sentinel
- services-3
- web-bond
- web-ipv6
- web-iscsi
- web-iscsi-3
- web-iscsi-levels
- web-iscsi-qdevice
- web-iscsi-sbd
- web-nfs-heartbeat
- web-remote
- web-upgrade
- ledger-nfs
- ledger-stretched
- pgsql-patroni-sites  # new ones go last, because the release check's seeds follow from the position
profiles: {everything: 2, network: 1, power: 1, admin: 1}
driver: virtual
time: 8h
length: 60s
clusters: 2
min_decided: 100
