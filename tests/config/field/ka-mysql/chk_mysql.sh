#!/bin/bash
# /etc/keepalived/chk_mysql.sh
mysql --defaults-file=/etc/keepalived/my.cnf --connect-timeout=1 -Ne 'select 1' >/dev/null 2>&1
