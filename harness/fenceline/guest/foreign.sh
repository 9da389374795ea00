#!/bin/sh
# Runs at each boot of a user-supplied disk, after the seed is unpacked and before any service starts.
export PATH=/usr/sbin:/usr/bin:/sbin:/bin

say() { echo "fenceline: $*" >/dev/console 2>/dev/null; }

# A panicked node stays down until it is reset. The host triggers a panic with an NMI.
for setting in kernel/panic=0 kernel/sysrq=1 kernel/unknown_nmi_panic=1; do
    echo "${setting#*=}" >"/proc/sys/${setting%%=*}" 2>/dev/null
done
sh /etc/fenceline/up.sh >/run/fenceline-up.log 2>&1 || {
    say "up.sh failed with exit status $?:"
    cat /run/fenceline-up.log >/dev/console
}
# The harness opens many connections while a node boots, and sshd 9.8 or newer would block it for that.
mkdir -p /run/sshd  # sshd -t needs it
penalties=/etc/ssh/sshd_config.d/fenceline-penalties.conf
[ -e $penalties ] || ! "$(command -v sshd)" -t -o PerSourcePenalties=no 2>/dev/null || echo "PerSourcePenalties no" >$penalties
# Units that the cluster manages must never start by themselves. Remove their links directly: each "systemctl disable"
# may reload all units, which takes 15 s on an emulated machine.
stopped=
while read -r unit; do
    for link in /etc/systemd/system/*.wants/"$unit.service"; do
        [ -L "$link" ] && rm "$link" && stopped="$stopped $unit.service"
    done
done </etc/fenceline/managed
systemctl daemon-reload
[ -z "$stopped" ] || systemctl stop --no-block $stopped
# Queue these without blocking, so that none of this boot's own jobs waits for them.
while read -r unit; do
    [ -n "$unit" ] && systemctl start --no-block "$unit" || say "there is no unit $unit"
done </etc/fenceline/units
