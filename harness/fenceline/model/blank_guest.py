"""The guest of a machine that the user's playbook or script sets up: Debian without cluster or server software."""

from __future__ import annotations

from fenceline.model.guest import Guest

#: Debian's cloud images have these, and Ansible needs them for ``become_user`` and for its apt module.
_ADDED = ("python3-apt", "sudo")
#: The packages of the image's recipe that a playbook is expected to install, as a regular expression.
_SERVERS = (
    "keepalived|ipvsadm|haproxy|ipmitool|targetcli-fb|tgt|nfs-kernel-server|gfs2-utils|ocfs2-tools|nginx-light|"
    "pacemaker.*|python3-(pacemaker|pycurl|pexpect|requests)|corosync.*|crmsh|pcs|booth|sbd|cluster-glue|"
    "resource-agents|fence-agents.*|dlm-controld|lvm2-lockd|heartbeat|ldirectord|mariadb-server"
)
_AUTOREMOVE = "apt-get -yq -o APT::AutoRemove::RecommendsImportant=0 -o APT::AutoRemove::SuggestsImportant=0 autoremove"
#: The recipe has disabled all units. Those of the user's packages are enabled again, as their installation left them.
_SCRIPT = f"""\
export DEBIAN_FRONTEND=noninteractive
dpkg-query -Wf '${{Package}}\\n' | grep -xE '{_SERVERS}' | xargs apt-mark auto $wanted >/dev/null
optional=$({_AUTOREMOVE} -s | sed -n 's/^Remv \\([^ ]*\\).*/\\1/p')
[ -z "$wanted" ] || apt-mark manual $wanted
{_AUTOREMOVE} --purge
for unit in $(dpkg -L $optional 2>/dev/null | sed -n 's,^.*/systemd/system/\\([^/@]*\\.service\\)$,\\1,p'); do
    if ls /var/lib/systemd/deb-systemd-helper-enabled/*.wants/$unit >/dev/null 2>&1; then systemctl enable $unit; fi
done
mkdir /etc/systemd/system/sysinit.target.wants
for name in sysctl modules-load tmpfiles-setup; do
    ln -s /usr/lib/systemd/system/systemd-$name.service /etc/systemd/system/sysinit.target.wants/
done
rm -f /etc/apt/apt.conf.d/*mmdebstrap /etc/apt/sources.list /etc/apt/sources.list.d/* /var/cache/apt/*.bin
# An upgrade of systemd would replace the program that reads the seed disk.
echo 'DPkg::Post-Invoke {{"ln -sfn /usr/lib/fenceline/init /usr/sbin/init";}};' >/etc/apt/apt.conf.d/fenceline-init
dpkg-query -Wf '${{Package}}=${{Version}}\\n' | sort - /usr/lib/fenceline/unpacked >/fenceline-out-packages"""


def blank_guest(guest: Guest) -> Guest:
    """Return ``guest`` without the recipe's cluster and server packages, except for those that it asks for."""
    wanted = f"wanted='{' '.join(sorted(guest.packages))}'"
    return guest.merged_over(Guest(packages=_ADDED, run=(wanted, _SCRIPT)))
