#!/bin/bash
# Cluster of the mail relay
set -e
VIP=10.30.2.25
NODE1=mx1
NODE2=mx2
IPMI_USER=root
crm configure property stonith-enabled=true stonith-timeout=60s || exit 1
crm configure <<EOF
node 1: $NODE1
node 2: ${NODE2}
primitive st1 stonith:external/ipmi \
    params hostname=$NODE1 ipaddr=10.30.9.1 userid=$IPMI_USER passwd="R8-mule" interface=lanplus pcmk_delay_base=6s \
    op monitor interval=120s timeout=60s
primitive st2 stonith:external/ipmi \
    params hostname=$NODE2 ipaddr=10.30.9.2 userid=$IPMI_USER passwd="R8-mule" interface=lanplus \
    op monitor interval=120s timeout=60s
location l1 st1 -inf: $NODE1
location l2 st2 -inf: $NODE2
primitive ip IPaddr2 params ip=$VIP cidr_netmask=24 op monitor interval=10s timeout=20s
primitive relay ocf:heartbeat:postfix params config_dir=/etc/postfix op start timeout=20 op stop timeout=20 op monitor interval=30s timeout=20s
commit
EOF
sudo crm configure group mail ip relay >/dev/null 2>&1
crm configure rsc_defaults resource-stickiness=100 migration-threshold=5
crm resource cleanup mail
crm -F configure location home mail 50: mx1
if [ "$1" = "third" ]; then
    crm configure node 3: mx3
fi
