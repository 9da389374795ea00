#!/usr/bin/env bash
run() { echo "+ $*"; pcs "$@"; }
run cluster setup mq alpha beta
run resource create a IPaddr2 ip=192.168.50.200
run property set stonith-enabled=false
