#!/bin/sh
# Runs at each boot of a machine with a disk of its own, once its seed is unpacked and before any service starts.
export PATH=/usr/sbin:/usr/bin:/sbin:/bin

say() { echo "fenceline: $*" >/dev/console 2>/dev/null; }

# a node that panics stays dead until somebody resets it; an NMI from outside is how it is made to
for setting in kernel/panic=0 kernel/sysrq=1 kernel/unknown_nmi_panic=1; do
    echo "${setting#*=}" >"/proc/sys/${setting%%=*}" 2>/dev/null
done
sh /etc/fenceline/up.sh >/run/fenceline-up.log 2>&1 || {
    say "up.sh failed with exit status $?:"
    cat /run/fenceline-up.log >/dev/console
}
# A harness opens many connections at once while a node boots; sshd 9.8 and newer shuts out who does.
mkdir -p /run/sshd  # sshd -t wants it
penalties=/etc/ssh/sshd_config.d/fenceline-penalties.conf
[ -e $penalties ] || ! "$(command -v sshd)" -t -o PerSourcePenalties=no 2>/dev/null || echo "PerSourcePenalties no" >$penalties
# What the cluster is to start must not start by itself, now or later. By hand, as each "systemctl disable" may read all
# units anew: that takes an emulated machine a quarter of a minute.
stopped=
while read -r unit; do
    for link in /etc/systemd/system/*.wants/"$unit.service"; do
        [ -L "$link" ] && rm "$link" && stopped="$stopped $unit.service"
    done
done </etc/fenceline/managed
systemctl daemon-reload
[ -z "$stopped" ] || systemctl stop --no-block $stopped
# after this boot's own jobs: none of them waits for these
while read -r unit; do
    [ -n "$unit" ] && systemctl start --no-block "$unit" || say "there is no unit $unit"
done </etc/fenceline/units
