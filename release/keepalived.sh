#!/bin/bash
# Builds the cluster of test_workflows.py: nginx on two nodes, behind one address.
set -eu
priority=150
for node in $FENCELINE_NODES; do
    interface=FENCELINE_INTERFACE_${node^^}_SERVICE
    ssh "$node" 'cat >/etc/keepalived/keepalived.conf && systemctl restart keepalived' <<CONF
global_defs {
    script_user root
}
vrrp_script nginx_runs {
    script "/usr/bin/pgrep -x nginx"
    interval 1
}
vrrp_instance web {
    interface ${!interface}
    virtual_router_id 51
    priority $priority
    nopreempt
    virtual_ipaddress {
        ${FENCELINE_FREE_ADDRESSES%% *}/24
    }
    track_script {
        nginx_runs
    }
}
CONF
    priority=$((priority - 1))
done
