#!/bin/sh
set -e
priority=150
for node in $FENCELINE_NODES; do
    sed "s/priority .*/priority $priority/" keepalived.conf |
        ssh "$node" 'cat >/etc/keepalived/keepalived.conf && systemctl enable nginx keepalived && systemctl restart nginx keepalived'
    priority=100
done
