#!/bin/bash
. ./env.sh
PRIMARY=san1
declare -A BMC=( [san1]=10.61.9.1 [san2]=10.61.9.2 )
create_fence() {
  local host=$1 addr=$2 extra=${3:-}
  pcs stonith create ilo_${host} fence_ilo5 ip=$addr username="$FENCE_USER" password="$FENCE_PW" pcmk_host_list=$host ${extra} op monitor interval=60s
  pcs constraint location ilo_${host} avoids $host
}
for h in "${!BMC[@]}"; do
  if [[ $h == "$PRIMARY" ]]; then create_fence $h ${BMC[$h]} pcmk_delay_base=8s
  else create_fence "$h" "${BMC[$h]}"; fi
done
while read -r name dev dir; do
  pcs resource create fs_$name ocf:heartbeat:Filesystem device=$dev directory=$dir fstype=xfs op monitor interval=20s timeout=40s --group files
done <<EOF
home /dev/mapper/mpatha /export/home
proj /dev/mapper/mpathb /export/proj
EOF
pcs resource create vip ocf:heartbeat:IPaddr2 ip=10.61.4.10 cidr_netmask=24 op monitor interval=10s --group files
pcs resource create smb systemd:smb op monitor interval=30s --group files
pcs constraint location files prefers $PRIMARY=50
pcs resource defaults update resource-stickiness=100
