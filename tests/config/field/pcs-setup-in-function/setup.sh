#!/bin/bash
NODES="web1 web2 web3"
VIP=192.168.122.120
setup_cluster() {
    pcs host auth $NODES -u hacluster -p "$HACLUSTER_PW"
    pcs cluster setup webfarm $NODES --force
    pcs cluster start --all
}
setup_cluster
pcs property set stonith-enabled=false
pcs property set no-quorum-policy=ignore
pcs resource create ClusterIP ocf:heartbeat:IPaddr2 ip=$VIP cidr_netmask=32 op monitor interval=30s
pcs resource create WebFS ocf:heartbeat:Filesystem device=/dev/sdb1 directory=/var/www/html fstype=xfs
pcs resource create WebSite ocf:heartbeat:apache configfile=/etc/httpd/conf/httpd.conf statusurl="http://localhost/server-status" op monitor interval=1min
pcs constraint colocation add WebSite with ClusterIP INFINITY
pcs constraint colocation add WebFS with WebSite INFINITY
pcs constraint order ClusterIP then WebSite
pcs constraint location WebSite prefers web1=50
