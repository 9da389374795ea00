#!/bin/bash
# Builds a cluster of test_workflows.py: two LVS directors with direct routing, and one real server.
set -eu
vip=${FENCELINE_FREE_ADDRESSES%% *}
ssh www 'cat >/etc/rc.local && chmod +x /etc/rc.local && /etc/rc.local' <<SCRIPT
#!/bin/sh
sysctl net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2
ip address add $vip/32 dev lo
SCRIPT
ssh www 'touch /etc/init.d/legacy && ln -s ../init.d/legacy /etc/rc2.d/S01legacy'
priority=150
for node in node1 node2; do
    interface=FENCELINE_INTERFACE_${node^^}_SERVICE
    ssh "$node" 'systemctl disable --now nginx && cat >/etc/keepalived/keepalived.conf && systemctl restart keepalived' <<CONF
vrrp_instance web {
    interface ${!interface}
    virtual_router_id 51
    priority $priority
    virtual_ipaddress {
        $vip/24
    }
}
virtual_server $vip 80 {
    lb_algo rr
    lb_kind DR
    protocol TCP
    real_server $FENCELINE_ADDRESS_WWW_SERVICE 80 {
        TCP_CHECK {
        }
    }
}
CONF
    priority=$((priority - 1))
done
