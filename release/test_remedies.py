"""Triage on mistakes in users' sources. A model chose them from the manual alone, before any of them was run."""

import re
import shutil
import subprocess
from pathlib import Path
from typing import NamedTuple

import pytest
import yaml

from benchmarks.attach.site import FENCELINE
from fenceline.model.load import merged

CASES = Path(__file__).with_name("cases") / "provision"
KEEPALIVED = "keepalived-by-playbook/templates/keepalived.conf.j2"
SERVING = {"node": "the node that serves now"}
POWER_CUT = {"fault": "power-off", "with": SERVING}
KILL, HANG = ({"fault": f"service-{what}", "with": SERVING | {"service": "web"}} for what in ("kill", "hang"))
SPLIT = {"fault": "network-cut", "with": SERVING | {"networks": "ring0,repl"}, "for": "80s"}
PATRONI_CLIENTS = {
    "address": "192.168.50.200",
    "client_port": 5000,
    "login": {"user": "postgres", "password": "example-word", "database": "postgres"},
}
#: By a case's folder: its service, the length of an episode, and what its topology lacks.
SOURCES = {
    "keepalived-by-playbook": ("web", "60s", {}),
    "shopdb": ("db", "120s", {}),
    "patroni-behind-haproxy": (
        "pgsql",
        "180s",
        {"provision": {"applications": {"pgsql": PATRONI_CLIENTS}}, "services": {"pgsql": {"failover_budget": "60s"}}},
    ),
}


class Mistake(NamedTuple):
    file: str
    right: str
    wrong: str
    action: dict
    remedy: str


MISTAKES = {
    "rare adverts": Mistake(KEEPALIVED, "advert_int 1", "advert_int 10", POWER_CUT, r"\+ +advert_int [123]$"),
    "a small weight": Mistake(KEEPALIVED, "rise 2\n", "rise 2\n    weight -20\n", KILL, r"\+ +weight 0$"),
    "an untracked check": Mistake(KEEPALIVED, "track_script {\n        chk_nginx\n    }", "", KILL, r"\+ +chk_nginx$"),
    "a shallow check": Mistake(
        KEEPALIVED, "curl -fsS -m 1 -o /dev/null http://127.0.0.1/", "pgrep -x nginx", HANG, r"\+ +script .*curl"
    ),
    "no fencing": Mistake(
        "shopdb/cluster/build.sh",
        "p resource defaults",
        "p property set stonith-enabled=false\np resource defaults",
        SPLIT,
        r"pcs property set stonith-enabled=true",
    ),
    "a long lease": Mistake(
        "patroni-behind-haproxy/build.sh", "ttl: 30", "ttl: 120", POWER_CUT, r"--set ttl=[234]\d\b"
    ),
}


@pytest.mark.timeout(2 * 3600)
@pytest.mark.parametrize("mistake", MISTAKES.values(), ids=MISTAKES)
def test_a_mistake_gets_its_remedy(mistake, tmp_path):
    case, _, name = mistake.file.partition("/")
    service, length, changes = SOURCES[case]
    shutil.copytree(CASES / case, tmp_path, dirs_exist_ok=True)
    (topology,), text = tmp_path.glob("topologies/*.yaml"), (tmp_path / name).read_text()
    assert text.count(mistake.right) == 1
    (tmp_path / name).write_text(text.replace(mistake.right, mistake.wrong))
    topology.write_text(yaml.safe_dump(merged(yaml.safe_load(topology.read_text()), changes), sort_keys=False))
    schedule = {"topology": topology.stem, "service": service, "seed": 7, "mode": "survivable", "length": length}
    (tmp_path / "schedule.yaml").write_text(yaml.safe_dump(schedule | {"actions": [mistake.action | {"at": "5s"}]}))

    subprocess.run([FENCELINE, "provision", topology.stem], cwd=tmp_path, check=True)
    command = [FENCELINE, "chaos", "triage", "schedule.yaml", "--driver=virtual", "--output=reports/triage"]
    output = subprocess.run(command, cwd=tmp_path, stdout=subprocess.PIPE, text=True, check=False).stdout
    print(output)
    assert re.search(mistake.remedy, output.partition(" remedy:\n")[2], re.MULTILINE)
