#!/bin/bash
# Builds the cluster of test_workflows.py: Patroni and etcd on each node, without a floating address.
set -eu
address() { printenv "FENCELINE_ADDRESS_${1^^}_SERVICE"; }
peers=$(for node in $FENCELINE_NODES; do echo "$node=http://$(address "$node"):2380"; done | paste -sd,)
for node in $FENCELINE_NODES; do
    ssh "$node" 'pg_dropcluster --stop 15 main; systemctl stop etcd && rm -rf /var/lib/etcd/default'
    ssh "$node" 'cat >/etc/default/etcd && systemctl start --no-block etcd' <<CONF
ETCD_NAME=$node
ETCD_LISTEN_PEER_URLS=http://0.0.0.0:2380
ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://$(address "$node"):2380
ETCD_ADVERTISE_CLIENT_URLS=http://$(address "$node"):2379
ETCD_INITIAL_CLUSTER=$peers
CONF
    ssh "$node" 'cat >/etc/patroni/config.yml && systemctl restart --no-block patroni' <<CONF
scope: db
name: $node
restapi: {listen: "0.0.0.0:8008", connect_address: "$(address "$node"):8008"}
etcd3: {hosts: "127.0.0.1:2379"}
bootstrap:
  dcs: {ttl: 20, loop_wait: 4, retry_timeout: 5, synchronous_mode: true, postgresql: {use_pg_rewind: true}}
postgresql:
  listen: 0.0.0.0:5432
  connect_address: $(address "$node"):5432
  data_dir: /var/lib/postgresql/db
  bin_dir: /usr/lib/postgresql/15/bin
  authentication: {superuser: {username: postgres}, replication: {username: replicator}}
  pg_hba: [local all all trust, host all all samenet trust, host replication all samenet trust]
CONF
done
