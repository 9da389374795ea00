"""Check on real nodes that three defects are found which the settings of our own guests would hide.

    .venv/bin/python -m benchmarks.attach.evidence DIR

They are a line that is only in the journal, a slow UDP application beside a monitoring agent, and a second mount at
another path. DIR is a new folder for the runs. The exit status is 1 if a defect is missed.
"""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from benchmarks.attach.cases import ISCSI
from benchmarks.attach.site import Site, running_site
from fenceline.attach.settings import load_settings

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
"""
_CLUSTER_SETUP = f"""\
setsid python3 -Sc 'import socket, signal; s = socket.create_server(("", 9100)); signal.pause()' >/dev/null 2>&1 &
cibadmin --modify --allow-create --xml-text '<configuration><resources><group id="echo">
<primitive id="echo-ip" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="echo-a">
<nvpair id="echo-a-ip" name="ip" value="{_ADDRESS}"/></instance_attributes></primitive>
<primitive id="slow" class="systemd" type="slow"/></group></resources>
<constraints><rsc_location id="echo-l" rsc="echo" node="rs-01" score="1"/></constraints></configuration>'
crm_resource --wait
"""
_PROBE = "bash -c 'exec 3<>/dev/udp/$ADDRESS/7; echo >&3; read -t 0.8 <&3'"
_MOVE = 'When "echo" is moved to the standby\nThen "echo" relocates to the standby within 20 seconds'
_LOG = """\
Then no log contains "disk on fire"
When the command "logger -t shop disk on fire" is run on the standby
Then no log contains "disk on fire"
"""
_MOUNT = 'When the command "mount /dev/fenceline/www /mnt" is run on the standby\nAnd 3 seconds pass'


def reports(site: Site, service: str, steps: str, expected: str) -> bool:
    """Run ``steps`` for ``service``, and return whether the output contains ``expected``."""
    with site.edited() as settings:  # a scenario is about the first service
        settings["services"] = {service: None} | settings["services"]
    result = subprocess.run(site.live_command(service, steps), cwd=site.project, capture_output=True, text=True)
    output = result.stdout + result.stderr
    print(output, "found:" if expected in output else "MISSED:", expected, flush=True)
    return expected in output


def main() -> int:
    """Run the benchmark."""
    with running_site(Path(sys.argv[1]).absolute(), ISCSI, {"stack": {"token": "5s"}}) as site:
        for node in site.topology.cluster_nodes:
            site.on_node(node, _NODE_SETUP)
        site.on_node("rs-01", _CLUSTER_SETUP)
        site.attach()
        web = next(name for name in load_settings(site.project).services if name != "echo")
        results = [
            reports(site, "echo", _MOVE, "set its probe"),
            reports(site, web, _LOG, "logged: shop: disk on fire"),
        ]
        with site.edited() as settings:
            settings["services"]["echo"]["probe_command"] = _PROBE
        results += [reports(site, "echo", _MOVE, "FAIL"), reports(site, web, _MOUNT, "on rs-02 at /mnt")]
    return int(not all(results))


if __name__ == "__main__":
    sys.exit(main())
