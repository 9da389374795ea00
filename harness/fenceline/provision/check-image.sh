#!/bin/sh
# Runs as root in a cloud image, for `fenceline doctor --image`. That it runs shows that cloud-init, sshd and sudo work.
status=0
needs() { if (eval "$2") >/dev/null 2>&1; then echo "OK       $1"; else echo "MISSING  $1"; status=1; fi; }
offers() { if (eval "$2") >/dev/null 2>&1; then echo "OK       $1"; else echo "WARNING  no $1: $3"; fi; }

. /etc/os-release
echo "OK       $PRETTY_NAME, Linux $(uname -r), SELinux: $(getenforce 2>/dev/null || echo none)"
needs "its name and addresses from cloud-init" '[ $(uname -n) = node1 ] && ip addr show eth0 | grep $FENCELINE_ADDRESS_NODE1_SERVICE'
needs "Python 3.6 or later, for the guest agent" 'cd /usr/lib/fenceline && python3 -SBc "import agent"'
needs "a second serial port, for the agent's reports" 'stty -F /dev/ttyS1'
for program in journalctl ip ss pgrep ps timeout setsid findmnt lsblk; do needs $program "command -v $program"; done
offers "watchdog device" 'modprobe i6300esb; [ -e /dev/watchdog ]' "SBD and Patroni need softdog"
offers tc 'command -v tc' "let the playbook install it, for the faults that delay packets"
offers sch_netem 'modprobe sch_netem' "let the playbook install the package that has it (Enterprise Linux: kernel-modules-extra), for the faults that delay packets"
offers stress-ng 'command -v stress-ng' "let the playbook install it, for the faults memory-pressure and io-load"
exit $status
