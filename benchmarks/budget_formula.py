"""Compare the failover budget of ``fenceline adopt`` with measured failovers.

    .venv/bin/python -m benchmarks.budget_formula [VARIANT...]

Each variant is a correct cluster in which one timeout or delay differs from its default. The benchmark adopts it, and
makes its active node hang in virtual time. The exit status is 1 unless every run passes and every budget is at most 1.5
times the measured outage.
"""

from __future__ import annotations

import argparse
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.source import Source
from fenceline.config.source.input_files import classify_sources
from fenceline.judge import judge_folder
from fenceline.model.verdict import Verdict
from fenceline.signoff.suite import FEATURE, RUNS, run_pytest

MAX_RATIO = 1.5
_NODES = ("alpha", "beta", "gamma")


def pacemaker(
    nodes: int = 2, totem: str = "", quorum: str = "", agent: str = "fence_ipmilan", device: str = "", crm: str = ""
) -> dict[str, str]:
    """Return the files of a cluster. The texts are added to corosync.conf, to each fence device and to the CIB."""
    names = _NODES[:nodes]
    nodelist = "".join(
        f"node {{\nname: {name}\nnodeid: {number}\nring0_addr: 10.1.0.{number}\n}}\n"
        for number, name in enumerate(names, 1)
    )
    devices = "".join(
        f"primitive fence-{name} stonith:{agent} params ip=10.9.0.{number} username=u password=p lanplus=1 "
        f"pcmk_host_list={name} {device}\n"
        for number, name in enumerate(names if agent else (), 1)
    )
    quorum = quorum or ("two_node: 1" if nodes == 2 else "")
    return {
        "corosync.conf": (
            f"totem {{\nversion: 2\ncluster_name: budget\n{totem}\n}}\nnodelist {{\n{nodelist}}}\n"
            f"quorum {{\nprovider: corosync_votequorum\n{quorum}\n}}\n"
        ),
        "crm.txt": (
            f"{devices}primitive vip IPaddr2 params ip=192.168.50.200 op monitor interval=10s\n"
            f"rsc_defaults resource-stickiness=100 priority=1\n{crm}\n"
        ),
    }


_APPLICATION = "primitive app systemd:shop op monitor interval=10s op start interval=0 start-delay=10s\ngroup g vip app"
_SBD_DUMP = "==Dumping header on disk /dev/sdb\nTimeout (watchdog) : 10\nTimeout (msgwait)  : 20\n"
VARIANTS = {
    "defaults": pacemaker(),
    "token": pacemaker(totem="token: 10000"),
    "consensus": pacemaker(totem="consensus: 15000"),
    "token_coefficient": pacemaker(3, totem="token_coefficient: 4000"),
    "qdevice": pacemaker(
        quorum="device {\nmodel: net\nvotes: 1\ntimeout: 15000\nnet {\nhost: 10.1.0.9\nalgorithm: ffsplit\n}\n}"
    ),
    "pcmk_delay_base": pacemaker(device="pcmk_delay_base=12s"),
    "pcmk_delay_max": pacemaker(device="pcmk_delay_base=8s pcmk_delay_max=10s"),
    "delay": pacemaker(agent="fence_vmware_rest", device="delay=10"),
    "power_wait": pacemaker(device="power_wait=6"),
    "priority-fencing-delay": pacemaker(crm="property priority-fencing-delay=15s"),
    "transition-delay": pacemaker(crm="property transition-delay=6s"),
    "start-delay": pacemaker(crm=_APPLICATION),
    "msgwait": pacemaker(agent="", crm="primitive sbd stonith:external/sbd\nproperty stonith-timeout=40s")
    | {"sbd.dump": _SBD_DUMP},
    "stonith-watchdog-timeout": pacemaker(3, agent="", crm="property have-watchdog=true stonith-watchdog-timeout=30s")
    # Without the delay, the node would return before its fencing has ended, and be reset again.
    | {"sbd": "SBD_WATCHDOG_DEV=/dev/watchdog\nSBD_WATCHDOG_TIMEOUT=5\nSBD_DELAY_START=20\n"},
    "advert_int": {
        "keepalived.conf": (
            "vrrp_instance budget {\nstate MASTER\ninterface eth0\nvirtual_router_id 7\npriority 100\nadvert_int 3\n"
            "virtual_ipaddress {\n192.168.50.200/24\n}\n}\n"
        )
    },
    "deadtime": {
        "ha.cf": (
            "keepalive 1\ndeadtime 15\ninitdead 30\nbcast eth1\nauto_failback off\nnode alpha\nnode beta\n"
            "stonith_host alpha external/ipmi beta 10.9.0.2 u p lanplus\n"
            "stonith_host beta external/ipmi alpha 10.9.0.1 u p lanplus\n"
        ),
        "haresources": "alpha IPaddr2::192.168.50.200/24/eth0\n",
    },
}


def measure(files: dict[str, str]) -> tuple[float, float, Verdict]:
    """Return (the budget, the failover time, the verdict) for one cluster. Times are in seconds."""
    project = make_project(classify_sources([Source(name, text) for name, text in files.items()]))
    with TemporaryDirectory() as name:
        folder = Path(name)
        project.write(folder)
        run_pytest(
            folder,
            [FEATURE],
            folder / RUNS,
            ["-qq", "--fenceline-driver=virtual", "--fenceline-seed=1", "-k", "active_node_hangs"],
        )
        judgement = judge_folder(min((folder / "runs").glob("*/events.jsonl")).parent)
    return project.budget.node_loss, max(incident.seconds for incident in judgement.failovers), judgement.verdict


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("variants", nargs="*", metavar="VARIANT", help=f"default: all of {', '.join(VARIANTS)}")
    results = {name: measure(VARIANTS[name]) for name in parser.parse_args().variants or VARIANTS}
    print(f"{'variant':26} {'budget (s)':>10} {'outage (s)':>10} {'ratio':>6}  verdict")
    for name, (budget_s, outage_s, verdict) in results.items():
        print(f"{name:26} {budget_s:10g} {outage_s:10.1f} {budget_s / outage_s:6.2f}  {verdict}")
    return int(
        any(verdict is not Verdict.PASS or budget > MAX_RATIO * outage for budget, outage, verdict in results.values())
    )


if __name__ == "__main__":
    sys.exit(main())
