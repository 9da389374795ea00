#!/bin/bash
# HA for the billing database, RHEL 8
set -euo pipefail
NODES=(bill1 bill2)
BMC_USER=fencer
BMC_PASS='Tr0ut+pond'
VG=vg_bill
VIP=${VIP:-10.71.0.30}

dnf install -y pcs pacemaker fence-agents-ipmilan
systemctl enable --now pcsd
echo "hacluster:$1" | chpasswd
pcs host auth "${NODES[@]}" -u hacluster -p "$1"
pcs cluster setup billing \
    bill1 addr=10.71.1.1 addr=10.71.2.1 \
    bill2 addr=10.71.1.2 addr=10.71.2.2 \
    transport knet link linknumber=0 link_priority=1 totem token=6000
pcs cluster start --all --wait=60
pcs cluster enable --all

i=1
for n in "${NODES[@]}"; do
  delay=""
  if [ "$n" = bill1 ]; then delay="pcmk_delay_base=10s"; fi
  pcs stonith create "fence-$n" fence_ipmilan ip="10.71.9.$i" username="$BMC_USER" password="$BMC_PASS" lanplus=1 \
      pcmk_host_list="$n" $delay op monitor interval=60s
  pcs constraint location "fence-$n" avoids "$n"
  ((i++)) || true
done

pcs property set stonith-enabled=true
pcs resource defaults update resource-stickiness=100
pcs resource create bill-lvm ocf:heartbeat:LVM-activate vgname=$VG vg_access_mode=system_id --group billing
pcs resource create bill-fs Filesystem device=/dev/$VG/data directory=/var/lib/pgsql fstype=xfs --group billing
pcs resource create bill-ip IPaddr2 ip=$VIP cidr_netmask=24 op monitor interval=10s --group billing
pcs resource create bill-db systemd:postgresql-13 op monitor interval=20s timeout=60s --group billing
pcs constraint location billing prefers bill1=50
pcs resource meta billing migration-threshold=3 failure-timeout=10m
