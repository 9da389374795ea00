"""Try the ways to reach an attached cluster, and check that each way to fail gives one message and changes nothing.

    .venv/bin/python -m benchmarks.attach.access [--release trixie]

The controller logs in as an ordinary user with sudo, through the storage host as its jump host, and the clients probe
from there. The exit status is 1 if a check fails.
"""

from __future__ import annotations

import argparse
import contextlib
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.attach.cases import GOOD, ISCSI
from benchmarks.attach.site import FENCELINE, Site, running_site
from fenceline.attach import audit
from fenceline.attach.agent import FOLDER

_USER, _JUMP_HOST, _NODE = "tester", "san-01", "rs-02"
_SUDOERS = f"/etc/sudoers.d/{_USER}"
_ALLOW_SUDO = f"echo '{_USER} ALL=(ALL) NOPASSWD: ALL' >{_SUDOERS}"
_ADD_USER = (
    f"useradd -m -p '*' {_USER}; cp -r ~/.ssh /home/{_USER}; chown -R {_USER} /home/{_USER}; {_ALLOW_SUDO}; sync"
)
_DEVICE = f"crm_resource --resource fence-{_NODE}"
#: {failure: (the script on ``_NODE`` that causes it, the one that ends it, words of the message)}
_FAILURES = {
    "an unreachable node": (
        "nft add table inet test '{ chain input { type filter hook input priority 0; ip saddr JUMP drop; }; }'",
        "nft delete table inet test",
        f"{_USER}@{_NODE} is unreachable",
    ),
    "missing sudo": (f"rm {_SUDOERS}", _ALLOW_SUDO, f"{_USER}@{_NODE} cannot become root"),
    "a wrong BMC password": (
        f"{_DEVICE} -g password >/root/password; {_DEVICE} -p password -v not-the-password",
        f"{_DEVICE} -p password -v $(cat /root/password); crm_resource --cleanup; crm_resource --wait",
        f"(fence-{_NODE}",  # in Fenceline's query of the device, or in Pacemaker's failed start if that came first
    ),
}


@contextlib.contextmanager
def _changed_host_key(site: Site) -> Iterator[None]:
    with site.edited() as settings:
        key = settings["nodes"][_NODE]["host_key"]
        settings["nodes"][_NODE]["host_key"] = key[:-4] + "AAAA"
    yield
    with site.edited() as settings:
        settings["nodes"][_NODE]["host_key"] = key


def is_refused(site: Site, failure: str, words: str) -> bool:
    """Print what `fenceline acceptance --live` says, and return whether it stops with ``words``, before any change."""
    (site.project / audit.FILE).write_text("")
    command = site.on_controller(FENCELINE, "acceptance", "--live", "--yes")
    result = subprocess.run(command, cwd=site.project, capture_output=True, text=True, timeout=120, check=False)
    output, log = result.stdout + result.stderr, (site.project / audit.FILE).read_text()
    is_clear = output.count(words) == 1 and "Traceback" not in output and "not-the-password" not in output + log
    is_right = is_clear and result.returncode == 2 and f"mkdir -m 700 {FOLDER}" not in log
    print(f"--- {failure}: {'ok' if is_right else 'WRONG'}\n{output}", flush=True)
    return is_right


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--release", default="trixie", help="the nodes' Debian release (default: trixie)")
    overrides = {
        "guest": {"release": parser.parse_args().release, "packages": ["sudo"]},
        "nodes": {_JUMP_HOST: {"networks": ["service", "storage", "management"]}},
    }
    with TemporaryDirectory() as folder, running_site(Path(folder, "access"), ISCSI, overrides) as site:
        for node in site.topology.nodes:
            site.on_node(node, _ADD_USER)
        site.use_ssh_settings(f"Host rs-*\n  ProxyJump {_USER}@{_JUMP_HOST}\n")
        site.attach(_USER, ["--probe-from", f"{_USER}@{_JUMP_HOST}"])
        jump_address = site.on_node(_JUMP_HOST, "echo $SSH_CONNECTION").split()[2]
        with _changed_host_key(site):
            results = [is_refused(site, "a changed host key", "has another host key")]
        command = site.on_controller(FENCELINE, "acceptance", "--live", "--dry-run")
        plan = subprocess.check_output(command, cwd=site.project, stderr=subprocess.STDOUT, text=True, timeout=600)
        print(plan)
        results.append("drop packets with" in plan and "power: fence_ipmilan" in plan)
        command = site.live_command("hang", GOOD["iscsi-hang"].steps)
        results.append(subprocess.run(command, cwd=site.project, timeout=600, check=False).returncode == 0)
        for failure, (cause, remedy, words) in _FAILURES.items():
            site.on_node(_NODE, cause.replace("JUMP", jump_address))
            results.append(is_refused(site, failure, words))
            site.on_node(_NODE, remedy)
    return int(not all(results))


if __name__ == "__main__":
    sys.exit(main())
