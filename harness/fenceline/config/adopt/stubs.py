"""Stubs for software that the guests do not have.

Resource agents and systemd units that start, listen, write and stop with configurable timing; and fence agents that
switch the virtual BMCs under the name of the real agent. Inside the guests a stub is called a stand-in.

``@bmc NODE@`` (a BMC's address), ``@bmc-user@`` and ``@bmc-password@`` are filled in when the cluster is built.
"""

from __future__ import annotations

import shlex
import zlib
from dataclasses import dataclass

from fenceline.config.formats.cib.values import is_true
from fenceline.config.formats.cib.view import Primitive
from fenceline.model import booleans

SERVER_PATH = "/usr/lib/fenceline/standin.py"
TABLE_PATH = "/etc/fenceline/standins"
#: With the resource's id appended: a file that exists while a node's copy is that of a primary, and a command that
#: prints the node that was promoted last.
_PRIMARY_MARKER = "/var/lib/fenceline/was-primary-"
_LAST_PRIMARY = "crm_attribute --type crm_config --query --quiet 2>/dev/null --name stub-primary-"
_HANA_AGENTS = ("SAPHana", "SAPHanaController")
#: By agent: the parameters that change what its stub does. ``AGENT`` takes them from Pacemaker, with the defaults of
#: ocf_suse_SAPHana(7), ocf_heartbeat_SAPInstance(7) and ocf_heartbeat_ethmonitor(7).
MODELLED_PARAMETERS = {
    **dict.fromkeys(_HANA_AGENTS, {"AUTOMATED_REGISTER", "PREFER_SITE_TAKEOVER", "InstanceNumber"}),
    "SAPInstance": {"IS_ERS"},
    "ethmonitor": {"name"},
}


@dataclass(frozen=True, slots=True)
class Stub:
    """The stub for one resource. A promotable stub listens only while it is promoted.

    It also models replication: an instance may be promoted only if it was the last primary, or has run beside it.

    Attributes:
        id: The resource's id.
        port: The port that it listens on, or 0.
        start_s: How long it takes to start.
        stop_s: How long it takes to stop.
        folder: The folder that it writes to, or "-".
        address: An address with prefix length that it adds to the node, or "-".
        registers: Whether a former primary becomes a replica by itself.
        own_process: The name of the real process, if a check looks for it.
    """

    id: str
    port: int
    start_s: float = 0.0
    stop_s: float = 0.0
    folder: str = "-"
    address: str = "-"
    registers: bool = True
    own_process: str = ""

    @property
    def process(self) -> str:
        """Its name for ``pgrep -x``. Process names have at most 15 characters, so long ids are hashed."""
        name = self.id if len(self.id) < 8 else f"{self.id[:3]}{zlib.crc32(self.id.encode()) & 0xFFFF:04x}"
        return self.own_process or f"standin-{name}".replace("/", "-")

    @property
    def line(self) -> str:
        """Its line in the stub table."""
        return f"{self.id} {self.port} {self.start_s:g} {self.stop_s:g} {self.process} {self.address} {self.folder}"

    @property
    def repair(self) -> str:
        """A shell script that registers a former primary as a replica, as an administrator would."""
        marker, state = f"{_PRIMARY_MARKER}{self.id}", f"/run/fenceline-standin-{self.id}"
        is_former_primary = (
            f'[ -e {marker} ] && [ ! -e {state}.promoted ] && [ "$({_LAST_PRIMARY}{self.id})" != "$(uname -n)" ]'
        )
        return "" if self.registers else f"if {is_former_primary}; then rm {marker}; echo registered {self.id}; fi"


def registers_by_itself(resource: Primitive) -> bool:
    """Return whether a former primary of ``resource`` becomes a replica without an administrator."""
    return resource.type not in _HANA_AGENTS or is_true(resource.parameters, "AUTOMATED_REGISTER", False)


SERVER_SCRIPT = '''\
"""Stands in for a daemon: python3 -S standin.py PROCESS PORT SECONDS FOLDER. Listens after SECONDS; says who answers; \
writes into FOLDER each second, and ends when it can't."""
import os, select, socket, sys, time
process, port, seconds, folder = sys.argv[1], int(sys.argv[2]), float(sys.argv[3]), sys.argv[4]
open("/proc/self/comm", "w").write(process)
def write():
    if folder != "-":
        file = os.open(folder + "/." + process, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
        os.write(file, b"%f %s\\n" % (time.time(), socket.gethostname().encode()))
        os.fsync(file)
        os.close(file)
write()
time.sleep(seconds)
server = socket.socket()
server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
server.bind(("0.0.0.0", port))
server.listen(64)
body = process.encode() + b"\\n"
answer = b"HTTP/1.1 200 OK\\r\\nX-Node: %s\\r\\nContent-Type: text/plain\\r\\nContent-Length: %d\\r\\n" \\
    b"Connection: close\\r\\n\\r\\n%s" % (socket.gethostname().encode(), len(body), body)
due = time.monotonic()
while True:
    if select.select([server], [], [], 1.0)[0]:
        client, _ = server.accept()
        client.settimeout(1.0)
        try:
            if client.recv(4096):
                client.sendall(answer)
        except OSError:
            pass
        client.close()
    if time.monotonic() >= due:
        due = time.monotonic() + 1.0
        write()
'''

AGENT = f"""\
#!/bin/sh
# Fenceline's stand-in: see {TABLE_PATH}
I=${{OCF_RESOURCE_INSTANCE%%:*}}
S=/run/fenceline-standin-$I
while read -r id port starts stops process address folder; do
    [ "$id" = "$I" ] && break
done <{TABLE_PATH}
[ "$id" = "$I" ] || port=0 starts=0 stops=0 folder=- process=none address=-
is_true() {{ printf %s "$1" | grep -qixE '{"|".join(booleans.PACEMAKER.true)}'; }}
attribute=- registers=1 takeover=0
case $OCF_RESOURCE_TYPE in
{"|".join(_HANA_AGENTS)})
    is_true "$OCF_RESKEY_AUTOMATED_REGISTER" || registers=0
    is_true "$OCF_RESKEY_PREFER_SITE_TAKEOVER" && takeover=1 ;;
SAPInstance) is_true "$OCF_RESKEY_IS_ERS" && attribute=runs_ers_${{OCF_RESKEY_InstanceName%%_*}} ;;
ethmonitor) attribute=${{OCF_RESKEY_name:-ethmonitor-$OCF_RESKEY_interface}} ;;
esac
promotable=${{OCF_RESKEY_CRM_meta_promoted_max:-$OCF_RESKEY_CRM_meta_master_max}}
alive() {{
    [ -e "$S" ] || return 1
    [ "$port" = 0 ] && return 0
    [ -n "$promotable" ] && [ ! -e "$S.promoted" ] && return 0
    read -r pid 2>/dev/null <"$S" && [ -d "/proc/$pid" ]
}}
score() {{ crm_master -Q -l reboot -v "$1" 2>/dev/null; }}
flag() {{ [ "$attribute" = - ] || crm_attribute -l reboot -n "$attribute" -v "$1"; }}
may_replicate() {{
    last=$({_LAST_PRIMARY}"$I")
    [ "$registers" = 0 ] && [ -e "{_PRIMARY_MARKER}$I" ] && [ "$last" != "$(uname -n)" ] || return 0
    echo "ocf-exit-reason:the former primary must be registered as a replica by hand" >&2
    score -9000
    return 1
}}
rank() {{
    may_replicate || return 1
    if [ -z "$last" ] || [ "$promotable" != 1 ]; then score 100
    elif [ "$last" != "$(uname -n)" ]; then
        if crm_node -p | grep -qwF "$last"; then rm -f "{_PRIMARY_MARKER}$I"; score 100; fi
    elif [ "$1" = start ] && [ ! -e "$S.failed" ]; then score 150
    fi
    return 0
}}
begin() {{
    alive && return 0
    if [ "$port" = 0 ] || [ -n "$promotable" ]; then sleep "$starts"; : >"$S"; else serve; fi
}}
serve() {{
    if [ "$address" != - ]; then
        card=$(ip -o route get "${{address%/*}}" | sed -n 's/.* dev \\([^ ]*\\).*/\\1/p')
        ip addr add "$address" dev "$card" 2>/dev/null
        (arping -q -c 3 -w 3 -U -I "$card" "${{address%/*}}" >/dev/null 2>&1 &)
    fi
    setsid python3 -S {SERVER_PATH} "$process" "$port" "$starts" "$folder" </dev/null \\
        >>/var/log/fenceline-standin.log 2>&1 &
    p=$!
    until grep -qi ":$(printf %04X "$port") 00000000:0000 0A" /proc/net/tcp; do
        [ -d "/proc/$p" ] || return 1
        sleep 0.1
    done
    echo "$p" >"$S"
}}
end() {{
    [ "$address" = - ] || ip -o addr show to "${{address%/*}}" | while read -r _ card _; do
        ip addr del "$address" dev "$card"
    done
    alive || {{ rm -f "$S" "$S.promoted"; return 0; }}
    sleep "$stops"
    if [ "$port" != 0 ] && read -r pid <"$S"; then
        kill "$pid"; n=0
        while [ -d "/proc/$pid" ] && [ $n -lt 100 ]; do sleep 0.05; n=$((n+1)); done
        [ -d "/proc/$pid" ] && kill -9 "$pid"
    fi
    rm -f "$S" "$S.promoted"
}}
case $1 in
start)
    [ -z "$promotable" ] || rank start || exit 1
    begin || exit 1
    flag 1; exit 0 ;;
stop) end; flag 0; exit 0 ;;
promote) alive || exit 7
    [ -e "$S.promoted" ] && exit 0
    may_replicate || exit 1
    : >"{_PRIMARY_MARKER}$I"; sync -f /var/lib/fenceline
    crm_attribute --type crm_config --name "stub-primary-$I" --update "$(uname -n)"
    if [ "$port" = 0 ]; then sleep "$starts"; else serve || exit 1; fi
    rm -f "$S.failed"; : >"$S.promoted"; score 150; exit 0 ;;
demote) alive || exit 7; end; : >"$S"; score 100; exit 0 ;;
monitor|status)
    if [ -e "$S.promoted" ]; then
        alive && exit 8
        [ "$takeover" = 0 ] || {{ : >"$S.failed"; score 5; }}
        exit 7
    fi
    alive || exit 7
    [ -z "$promotable" ] || rank monitor || exit 1
    exit 0 ;;
migrate_to) end; exit 0 ;;
migrate_from) begin || exit 1; exit 0 ;;
notify|reload|reload-agent|validate-all) exit 0 ;;
meta-data)
    cat <<X
<?xml version="1.0"?>
<resource-agent name="standin"><version>1.0</version>
<longdesc lang="en">Fenceline's stand-in</longdesc><shortdesc lang="en">stand-in</shortdesc>
<parameters/>
<actions><action name="start" timeout="20s"/><action name="stop" timeout="20s"/>
<action name="promote" timeout="20s"/><action name="demote" timeout="20s"/><action name="notify" timeout="20s"/>
<action name="migrate_to" timeout="60s"/><action name="migrate_from" timeout="60s"/>
<action name="monitor" timeout="20s" interval="10s"/><action name="meta-data" timeout="5s"/></actions>
</resource-agent>
X
    exit 0 ;;
*) exit 3 ;;
esac
"""


def systemd_unit(stub: Stub) -> str:
    """Return the systemd unit that replaces a service's real unit."""
    stops = f"ExecStop=/bin/sleep {stub.stop_s:g}\n" if stub.stop_s else ""
    command = (
        f"/usr/bin/python3 -S {SERVER_PATH} {shlex.quote(stub.process)} {stub.port} {stub.start_s:g} "
        f"{shlex.quote(stub.folder)}"
        if stub.port
        else "/bin/sleep infinity"
    )
    return f"""\
[Unit]
Description=Fenceline's stand-in for {stub.id}
DefaultDependencies=no

[Service]
Type=exec
ExecStart={command}
{stops}TimeoutStopSec=90
"""


#: Shell functions for both kinds of fence stub. A BMC acknowledges a command before the power is off.
_SWITCH = """\
ipmi() { ipmitool -I lanplus -H "$1" -U '@bmc-user@' -P '@bmc-password@' -N 2 -R 2 chassis power "$2"; }
cut() {
    ipmi "$H" off >/dev/null || exit 1
    until case $(ipmi "$H" status) in *off) true ;; *) false ;; esac; do sleep 0.2; done
}
"""


def fence_agent(name: str, plugs: dict[str, str], wait: float) -> str:
    """Return a fence agent script that switches the virtual BMCs.

    Args:
        name: The real agent's name.
        plugs: The machine for each plug name that the cluster uses.
        wait: Seconds to wait after off and after on. It imitates the real agent's logins and power_wait.
    """
    cases = "\n".join(f"{shlex.quote(plug)}) H='@bmc {node}@' ;;" for plug, node in plugs.items())
    return f"""\
#!/bin/sh
# Fenceline's stand-in for {name}: the same device, with the virtual BMCs behind it
action=reboot plug= target= delay=0
if [ $# -gt 0 ]; then
    while [ $# -gt 1 ]; do
        case $1 in -o|--action) action=$2 ;; -n|--plug) plug=$2 ;; esac
        shift
    done
else
    while IFS='=' read -r key value; do
        case $key in
        action|option) action=$value ;;
        port|plug) plug=$value ;;
        delay) delay=$value ;;
        nodename) target=$value ;;
        esac
    done
fi
# A plug that is no node's name is the machine's name on the real device.
H=
for name in "$plug" "$target"; do
    [ -n "$H" ] || case $name in
{cases}
    esac
done
{_SWITCH}case $action in
metadata|meta-data)
    cat <<X
<?xml version="1.0"?>
<resource-agent name="{name}" shortdesc="Fenceline's stand-in for {name}">
<longdesc>The virtual BMCs under the name of {name}</longdesc>
<parameters>
<parameter name="action" unique="0" required="1"><content type="string" default="reboot"/></parameter>
<parameter name="plug" unique="0" required="1" obsoletes="port"><content type="string"/></parameter>
<parameter name="port" unique="0" required="0" deprecated="1"><content type="string"/></parameter>
</parameters>
<actions><action name="on" automatic="0"/><action name="off"/><action name="reboot"/><action name="status"/>
<action name="list"/><action name="monitor"/><action name="metadata"/></actions>
</resource-agent>
X
    exit 0 ;;
monitor) for h in {" ".join(f"'@bmc {node}@'" for node in dict.fromkeys(plugs.values()))}; do
        ipmi "$h" status >/dev/null || exit 1; done; exit 0 ;;
list) printf '%s\\n' {" ".join(shlex.quote(f"{plug},") for plug in plugs)}; exit 0 ;;
esac
[ -n "$H" ] || exit 1
case $action in
status) case $(ipmi "$H" status) in *on) exit 0 ;; *off) exit 2 ;; *) exit 1 ;; esac ;;
on) ipmi "$H" on || exit 1; sleep {wait:g}; exit 0 ;;
off) sleep "$delay"; cut; sleep {wait:g}; exit 0 ;;
reboot) sleep "$delay"; cut; sleep {wait:g}; ipmi "$H" on || exit 1; sleep {wait:g}; exit 0 ;;
*) exit 1 ;;
esac
"""


def fence_plugin(name: str, plugs: dict[str, str], wait: float) -> str:
    """Return the same as ``fence_agent``, as a cluster-glue plugin (``external/...``)."""
    cases = "\n".join(f"{shlex.quote(plug)}) H='@bmc {node}@' ;;" for plug, node in plugs.items())
    return f"""\
#!/bin/sh
# Fenceline's stand-in for {name}: the same device, with the virtual BMCs behind it
H=
case $2 in
{cases}
esac
{_SWITCH}case $1 in
gethosts) printf '%s\\n' {" ".join(map(shlex.quote, plugs))} ;;
on) [ -n "$H" ] && ipmi "$H" on >/dev/null && sleep {wait:g} ;;
off) [ -n "$H" ] && cut && sleep {wait:g} ;;
reset) [ -n "$H" ] && cut && sleep {wait:g} && ipmi "$H" on >/dev/null && sleep {wait:g} ;;
status) for h in {" ".join(f"'@bmc {node}@'" for node in dict.fromkeys(plugs.values()))}; do
        ipmi "$h" status >/dev/null || exit 1; done ;;
getconfignames) ;;
getinfo-devid|getinfo-devname|getinfo-devdescr) echo "{name}, stood in for" ;;
getinfo-devurl) echo "https://example.net/" ;;
getinfo-xml) echo "<parameters></parameters>" ;;
*) exit 1 ;;
esac
"""
