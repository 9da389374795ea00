#!/bin/sh
# /usr/local/sbin/conntrackd-primary.sh
C=/usr/sbin/conntrackd
case "$1" in
  primary) $C -c; $C -f; $C -R; $C -B ;;
  backup)  $C -t; $C -n ;;
  fault)   $C -t ;;
  *) echo "usage: $0 primary|backup|fault" >&2; exit 1 ;;
esac
