#!/bin/bash
# Makes the members one etcd cluster. ETCD_OPTIONS has further lines for /etc/default/etcd.
set -e
address() { local name=FENCELINE_ADDRESS_${1^^}_SERVICE; echo "${!name}"; }
peers=$(for node in $FENCELINE_NODES; do echo "$node=http://$(address $node):2380"; done | paste -sd,)
for node in $FENCELINE_NODES; do
    ssh $node 'systemctl stop etcd; rm -rf /var/lib/etcd/*; cat >/etc/default/etcd; systemctl start --no-block etcd' <<END
ETCD_NAME=$node
ETCD_INITIAL_CLUSTER=$peers
ETCD_LISTEN_PEER_URLS=http://0.0.0.0:2380
ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://$(address $node):2380
ETCD_ADVERTISE_CLIENT_URLS=http://$(address $node):2379
$ETCD_OPTIONS
END
done
timeout 90 sh -c 'until etcdctl endpoint health --cluster; do sleep 2; done'
