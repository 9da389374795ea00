#!/bin/bash
# /etc/keepalived/backup.sh
mysql --defaults-file=/etc/keepalived/my.cnf -e 'set global read_only=1'
exit 0
