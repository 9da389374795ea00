#!/bin/bash
# /etc/keepalived/master.sh
mysql --defaults-file=/etc/keepalived/my.cnf -e 'set global read_only=0'
