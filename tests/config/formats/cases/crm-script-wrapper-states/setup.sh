#!/bin/bash
c() { crm configure "$@"; }
for n in alpha beta; do c node $n; done
c primitive a IPaddr2 params ip=192.168.50.200 op monitor interval=10s
c primitive b IPaddr2 params ip=192.168.50.201 op monitor interval=10s
c property stonith-enabled=false
c property no-quorum-policy=ignore
crm node standby alpha
crm resource stop b
crm resource unmanage a
crm node maintenance
