# Prints what a fault might change on this node, in sections. It uses no part of Fenceline.
exec 2>/dev/null
section() { echo "== $1"; }
section boot; cat /proc/sys/kernel/random/boot_id
section firewall; nft --stateless list ruleset
section qdiscs; tc qdisc show
section links; ip -brief link show up
section addresses; ip -oneline -4 address
section routes; ip route
section ports; ss -Hltn | awk '{ print $4 }'
section mounts; findmnt --raw --noheadings --output TARGET,FSTYPE
section frozen
for folder in $(findmnt -rno TARGET -t ext4 | grep ^/srv/); do { fsfreeze -f "$folder" && fsfreeze -u "$folder"; } || echo "$folder"; done
section sysctls; grep . /proc/sys/fs/file-max /proc/sys/kernel/{sched_rt_runtime_us,sysrq,panic}
section processes; ps -N --ppid 2,$$ --pid 2,$$ -o state=,unit:60=,comm=
section units; systemctl list-units --type=service,timer --plain --no-legend
section files
find /etc/systemd/system /run/systemd/system /run/systemd/transient /tmp /var/tmp /root -maxdepth 2 -printf '%p %l\n'
find /etc /run /var/lib -maxdepth 1 -name '*fenceline*' ! -name fenceline-new-member
section configuration; find /etc/{corosync,keepalived,haproxy,drbd.d,fstab} -type f -exec cksum {} +
section drbd; grep -oE '(cs|ds):\S+' /proc/drbd
if [ -e /var/lib/pacemaker/cib/cib.xml ]; then
    section votes; timeout 3 corosync-quorumtool -s | grep -E '^(Expected votes|Total votes|Quorate)'
    section cib; timeout 3 cibadmin --query
fi
true
