"""Check on real nodes that four defects are found which the settings of our own guests would hide.

    .venv/bin/python -m benchmarks.attach.evidence DIR

They are a line that is only in the journal, one in a Corosync log at another path, a slow UDP application beside a
monitoring agent, and a second mount at another path. The configuration names the mount point through a link.
DIR is a new folder for the runs. The exit status is 1 if a defect is missed.
"""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from benchmarks.attach.cases import ISCSI
from benchmarks.attach.site import running_site
from fenceline.judge import judge_folder
from fenceline.model.verdict import Verdict

_ADDRESS = "192.168.98.245"
_NODE_SETUP = """\
rm /etc/systemd/journald.conf.d/forward.conf
cat >/run/slow.py <<END
import os, socket, time
time.sleep(0 if os.uname()[1] == "rs-01" else 40)
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind(("192.168.98.245", 7))
while True: server.sendto(*server.recvfrom(99))
END
printf '[Service]\\nExecStart=/usr/bin/python3 -S /run/slow.py\\n' >/etc/systemd/system/slow.service
systemctl restart systemd-journald
ln -s /srv/www /var/site
corosync-cmapctl -s logging.logfile str /var/log/elsewhere.log
"""
_CLUSTER_SETUP = f"""\
setsid python3 -Sc 'import socket, signal; s = socket.create_server(("", 9100)); signal.pause()' >/dev/null 2>&1 &
cibadmin --modify --allow-create --xml-text '<configuration><resources><group id="echo">
<primitive id="echo-ip" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="echo-a">
<nvpair id="echo-a-ip" name="ip" value="{_ADDRESS}"/></instance_attributes></primitive>
<primitive id="slow" class="systemd" type="slow"/></group></resources>
<constraints><rsc_location id="echo-l" rsc="echo" node="rs-01" score="1"/></constraints></configuration>'
crm_resource --resource web-filesystem -p directory -v /var/site
crm_resource --wait
"""
_PROBE = "bash -c 'exec 3<>/dev/udp/$ADDRESS/7; echo >&3; read -t 0.8 <&3'"
#: On a busy host, the monitor of nginx would time out.
_GROUP = [
    {"kind": "filesystem", "lun": "www", "mountpoint": "/srv/www", "monitor": "120s"},
    {"kind": "vip", "address": "192.168.98.244", "monitor": "120s"},
    {"kind": "daemon", "name": "nginx", "monitor": "0s"},
]
_STEPS = """\
Then no log contains "disk on fire"
When the command "logger -t shop disk on fire" is run on the standby
Then no log contains "disk on fire"
Scenario: Moved log
Given the topology "{topology}" is up and "web" is answering
When the command "echo token lost >>/var/log/elsewhere.log" is run on the standby
Then no log contains "token lost"
Scenario: Slow start
Given the topology "{topology}" is up and "echo" is answering
When "echo" is moved to the standby
Then "echo" relocates to the standby within 20 seconds
Scenario: Second mount
Given the topology "{topology}" is up and "web" is answering
When the command "mount /dev/fenceline/www /mnt" is run on the standby
And 3 seconds pass
"""
#: What the reason of each scenario's FAIL must mention.
_REASONS = ("logged: shop: disk on fire", "token lost", "echo", "at /mnt")


def main() -> int:
    """Run the benchmark."""
    overrides = {"stack": {"token": "5s"}, "services": {"web": {"group": _GROUP}}}
    with running_site(Path(sys.argv[1]).absolute(), ISCSI, overrides) as site:
        for node in site.topology.cluster_nodes:
            site.on_node(node, _NODE_SETUP)
        site.on_node("rs-01", _CLUSTER_SETUP)
        site.attach()
        with site.edited() as settings:
            if guessed := {"probe", "port", "process"} & set(settings["services"]["echo"]):
                sys.exit(f"attach has guessed: {', '.join(sorted(guessed))}")
            settings["services"]["echo"]["probe_command"] = _PROBE
        subprocess.run(site.live_command("Journal", _STEPS), cwd=site.project, check=False)
    judgements = [judge_folder(log.parent) for log in sorted(site.project.glob("reports/runs/[0-9]*/events.jsonl"))]
    pairs = zip(judgements, _REASONS, strict=False)
    found = sum(judgement.verdict is Verdict.FAIL and text in judgement.reason for judgement, text in pairs)
    print(f"{found} of {len(_REASONS)} defects were found")
    return int(found < len(_REASONS))


if __name__ == "__main__":
    sys.exit(main())
