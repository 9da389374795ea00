"""Check on real nodes that a wrong BMC leaves no bystander off, and that SysRq stands in for a missing fence agent.

    .venv/bin/python -m benchmarks.attach.power [wrong-bmc | sbd | keepalived ...]

The exit status is 1 if a check fails.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.attach.cases import ISCSI, VRRP
from benchmarks.attach.site import FENCELINE, Site, run, running_site
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import Timeout
from fenceline.core.wait import poll_until
from fenceline.model.addressing import bmc_address

Checks = Iterator[tuple[str, bool]]
#: Only members get a BMC, so the bystander is built as a member, and then removed from the cluster.
_BYSTANDER = "rs-03"
_EDIT_NODE_LIST = (
    rf"sed -zEi 's/node \{{[^}}]*{_BYSTANDER}[^}}]*\}}//; s/corosync_votequorum/&\ntwo_node: 1/' "
    "/etc/corosync/corosync.conf; sync"
)
_REMOVE_MEMBER = f"""corosync-cfgtool -R; crm_node --force --remove {_BYSTANDER}
for tag in rsc_location primitive; do cibadmin --delete-all --force --xpath "//$tag[contains(@id,'{_BYSTANDER}')]"; done
crm_resource --wait"""
_CUT = "When the power of node rs-02 is cut"
_LOSS_AND_RETURN = """\
When the power of the active node is cut
Then "{service}" relocates to the standby within 90 seconds
When 20 seconds pass
And the active node is switched on
Then the cluster has recovered within 180 seconds"""
_PATIENT = {"stack": {"token": "5s"}, "services": {"web": {"failover_budget": "90s"}}}


def _verdict(site: Site, title: str, steps: str) -> str:
    subprocess.run(site.live_command(title, steps), cwd=site.project, timeout=600, check=False)
    paths = site.project.glob(f"reports/runs/*{title}*/verdict.json")
    return next((json.loads(path.read_text())["verdict"] for path in paths), "none")


def _bystander_state(site: Site) -> tuple[int, bool]:
    """Return how often the bystander has really lost its power, and whether it is on."""
    lines = (site.run_folder / "events.jsonl").read_text().split("\n")[:-1]
    kinds = [json.loads(line)["kind"] for line in lines if _BYSTANDER in line and '"power.o' in line]
    return kinds.count("power.off"), kinds[-1] == "power.on"


def _reaches(site: Site, cuts: int, is_on: bool, within_s: float = 5.0) -> bool:
    with contextlib.suppress(Timeout):
        poll_until(HOST_CLOCK, lambda: _bystander_state(site) == (cuts, is_on), within_s, "the bystander")
        return True
    return False


def wrong_bmc(folder: Path) -> Checks:
    """The fence device of rs-02 switches a machine outside the cluster, and the cluster fences with "off"."""
    overrides = {
        "nodes": {_BYSTANDER: {}},
        "stack": {"token": "5s", "quorum": {"policy": "majority"}},
        "fencing": {"action": "off"},
    }
    with running_site(folder, ISCSI, _PATIENT | overrides) as site:
        site.on_node(_BYSTANDER, "systemctl stop pacemaker corosync; rm /usr/sbin/corosync; sync")
        for node in ("rs-01", "rs-02"):
            site.on_node(node, _EDIT_NODE_LIST)
        site.on_node("rs-01", _REMOVE_MEMBER)
        run(*site.on_controller(FENCELINE, "attach", "root@rs-01", "root@rs-02", "--into", str(site.project)))
        site.vouch()
        address = bmc_address(site.topology, _BYSTANDER)
        site.on_node("rs-01", f"crm_resource --resource fence-rs-02 -p ip -v {address}; crm_resource --wait")
        yield "a changed address is refused", _verdict(site, "refused", _CUT) == "none" and _reaches(site, 0, True)
        site.vouch()  # without checking, as a user might
        yield "a power cut is FAIL", _verdict(site, "cut", _CUT) == "FAIL"
        yield "the bystander is on again", _reaches(site, 1, True)
        with subprocess.Popen(site.live_command("killed", _CUT), cwd=site.project, start_new_session=True) as process:
            was_off = _reaches(site, 2, False, 120)
            os.killpg(process.pid, signal.SIGKILL)
        yield "after kill -9, the node switches it on", was_off and _reaches(site, 2, True, 45)
        print(run(*site.on_controller(FENCELINE, "reap")))
        steps = "When node rs-02 hangs\nAnd 30 seconds pass"
        yield "the cluster's own fencing is FAIL", _verdict(site, "hang", steps) == "FAIL"
        cuts, is_on = _bystander_state(site)
        yield "the bystander is on again", cuts > 2 and is_on


def sbd(folder: Path) -> Checks:
    """A cluster with only SBD loses its active node."""
    fencing = {"sbd": {"watchdog_timeout": "10s", "delay_start": "25s"}, "timeout": "40s"}
    with running_site(folder, "web-iscsi-sbd", _PATIENT | {"fencing": fencing}) as site:
        site.attach()
        yield "a power loss with SBD is PASS", _verdict(site, "loss", _LOSS_AND_RETURN) == "PASS"


def keepalived(folder: Path) -> Checks:
    """Directors prove that they are one group, and lose their master."""
    with running_site(folder, VRRP, {}) as site:
        site.attach()
        yield "a power loss with keepalived is PASS", _verdict(site, "loss", _LOSS_AND_RETURN) == "PASS"


def main() -> int:
    """Run the benchmark."""
    cases = {"wrong-bmc": wrong_bmc, "sbd": sbd, "keepalived": keepalived}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cases", nargs="*", default=list(cases), help="default: all")
    parser.add_argument("--keep", metavar="DIR", help="keep the runs in this folder")
    args, results = parser.parse_args(), []
    with TemporaryDirectory() as folder:
        for name in args.cases:
            for check, is_right in cases[name](Path(args.keep or folder, name)):
                print(f"--- {check}: {'ok' if is_right else 'WRONG'}", flush=True)
                results.append(is_right)
    return int(not all(results))


if __name__ == "__main__":
    sys.exit(main())
