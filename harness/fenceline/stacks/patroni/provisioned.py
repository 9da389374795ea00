"""What Fenceline's clients need on a Patroni cluster that the user's playbook has built."""

from __future__ import annotations

import json
from collections.abc import Mapping

from fenceline.guest.ssh import Session
from fenceline.model.addressing import harness_address, router_address
from fenceline.model.topology import Topology
from fenceline.stacks.patroni import config
from fenceline.stacks.replicating import vip_files

#: Runs on a member. Patroni takes pg_hba from its own file, else from etcd, and else leaves pg_hba.conf alone.
_ADMIT_CLIENTS = f"""\
import json, subprocess, sys, urllib.request, yaml
node, rules = sys.argv[1], json.loads(sys.argv[2])
pid = subprocess.check_output(["pgrep", "-ox", "patroni"], text=True).strip()
path = next(word for word in open(f"/proc/{{pid}}/cmdline").read().split("\\0") if word.endswith((".yml", ".yaml")))
document = yaml.safe_load(open(path))
settings = document["postgresql"]
dynamic = json.load(urllib.request.urlopen("http://127.0.0.1:{config.API_PORT}/config")).get("postgresql", {{}})
folder = settings.get("config_dir") or settings["data_dir"]
own = settings.get("pg_hba") or dynamic.get("pg_hba") or open(f"{{folder}}/pg_hba.conf").read().splitlines()
settings["pg_hba"] = rules + [line for line in own if line.strip() and not line.startswith("#")]
settings["parameters"] = {{**(settings.get("parameters") or {{}}), "fenceline.node": node}}
with open(path, "w") as file:
    yaml.safe_dump(document, file)
"""
_WAIT_S = 180
_AWAIT_API = (
    f"timeout {_WAIT_S} sh -c 'until curl -fsm 3 http://127.0.0.1:{config.API_PORT}/health; do sleep 1; done' || "
    f"{{ echo Patroni does not report a running PostgreSQL at 127.0.0.1:{config.API_PORT}/health; exit 1; }}"
)


def admit_clients(topology: Topology, sessions: Mapping[str, Session]) -> list[str]:
    """Let Fenceline's clients find the primary and log in. Return entries of ``not_tested``.

    Raises:
        FencelineError: If a member does not answer, or Patroni's API is not at its usual port.
    """
    (service,), network = topology.services.values(), topology.networks_with("service")[0]
    clients = harness_address(topology, network), router_address(topology, network)
    rules = json.dumps([f"host all postgres {client}/32 trust" for client in clients])
    members = {node: sessions[node] for node in topology.cluster_nodes}
    for node, session in members.items():
        session.run(_AWAIT_API, _WAIT_S + 10)
        session.run(["python3", "-", node, rules], 60, text=_ADMIT_CLIENTS)
    not_tested = ["the clients' login: Fenceline adds a trust rule to pg_hba, and the setting fenceline.node"]
    if any(session.run(f"ip -o addr show to {service.required_vip.address}").out for session in members.values()):
        return not_tested
    for node, session in members.items():
        session.run(
            "apt-get update && DEBIAN_FRONTEND=noninteractive apt-get -y --no-install-recommends install keepalived",
            600,
        )
        for path, (text, mode) in vip_files(topology, node, config.IS_PRIMARY).items():
            session.run(f"install -m {mode:o} /dev/stdin {path}", text=text)
    return [*not_tested, "the way by which clients find the primary: Fenceline adds keepalived with an address"]
