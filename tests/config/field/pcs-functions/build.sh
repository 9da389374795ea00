#!/usr/bin/env bash
# builds the mail cluster; run on mx1
set -euo pipefail
NODES=(mx1 mx2 mx3)
declare -A BMC=([mx1]=10.15.9.11 [mx2]=10.15.9.12 [mx3]=10.15.9.13)
VIP="10.15.2.25"
GROUP=mail

log() { echo "$(date +%T) $*"; }

add_fence() {
    local node=$1 addr=$2
    pcs stonith create "fence-${node}" fence_ipmilan ip="${addr}" username=fence password="${FENCE_PW:-changeme}" \
        lanplus=1 pcmk_host_list="${node}" op monitor interval=60s
    pcs constraint location "fence-${node}" avoids "${node}"
}

add_fs() {  # name device dir
    pcs resource create "fs_$1" ocf:heartbeat:Filesystem device="$2" directory="$3" fstype=ext4 \
        op monitor interval=20s timeout=40s --group "$GROUP"
}

main() {
    log "fencing"
    for n in "${NODES[@]}"; do
        add_fence "$n" "${BMC[$n]}"
    done
    pcs property set stonith-enabled=true
    pcs property set no-quorum-policy=stop
    add_fs spool /dev/disk/by-label/spool /var/spool/postfix
    add_fs boxes /dev/disk/by-label/boxes /srv/mail
    pcs resource create ip_mail ocf:heartbeat:IPaddr2 ip="$VIP" cidr_netmask=24 op monitor interval=10s --group "$GROUP"
    while read -r unit every; do
        pcs resource create "$unit" "systemd:$unit" op monitor interval="$every" --group "$GROUP"
    done <<EOF
postfix 15s
dovecot 15s
EOF
    if ! pcs resource config "$GROUP" >/dev/null 2>&1; then
        log "no group?"
        exit 1
    fi
    pcs resource meta "$GROUP" migration-threshold=3
}

main "$@"
