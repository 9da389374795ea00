#!/bin/bash
# /etc/keepalived/notify.sh
logger -t keepalived-notify "state is now $1"
case "$1" in
    master) systemctl reload nginx ;;
    backup|fault) : ;;
esac
exit 0
