"""Proves that some machines are members of one running cluster. No command here changes anything.

Equal configurations prove nothing: a clone has the same names, addresses and keys. So the members must also share
something that came about at run time.
"""

from __future__ import annotations

import contextlib
import itertools
import re
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from fenceline.attach.keepalived_conf import read_keepalived_conf
from fenceline.attach.relay import Relay, RelaySession
from fenceline.attach.settings import AttachError, Host

_BOOT_ID = Path("/proc/sys/kernel/random/boot_id")
_VRRP_PROGRAM = Path(__file__).with_name("programs") / "vrrp_adverts.py"
#: The members are not read at the same instant, and the cluster may change meanwhile.
_ATTEMPTS = 3
#: VRRP's longest interval is 255 s, and the program listens for two.
_LISTEN_TIMEOUT_S = 600.0
_COROSYNC_COMMAND = """\
keys=$(corosync-cmapctl) || exit
echo "$keys" | grep -E '^(totem.cluster_name|nodelist[.])'
file=$(echo "$keys" | sed -n 's/^totem.keyfile (str) = //p')
if echo "$keys" | grep -E '^totem.(crypto_hash|secauth) ' | grep -Evq '= (none|off)$'
then echo "key $(cat "${file:-/etc/corosync/authkey}" | sha256sum)"; fi
corosync-quorumtool -s
cibadmin --query --scope status | grep -o 'transition-key="[^"]*"'
"""
_RING, _CONTROLLERS = "Corosync ring", "resource history"
#: {what all members must agree on: its pattern in the output of that command}
_FACTS = {
    "cluster name": r"^totem\.cluster_name \(str\) = (.*)",
    "list of Corosync addresses": r"^nodelist\.node\.\d+\.(ring\d_addr .*)",
    "Corosync key": r"^key (\w+)",
    _RING: r"^Ring ID:\s+(\S+)",
    # A transition key ends with a random UUID of the DC's process (Pacemaker Explained, "Transition Keys").
    _CONTROLLERS: r'^transition-key="[^"]*:([0-9a-f-]{36})"',
}


def require_one_cluster(sessions: Sequence[RelaySession], on_corosync: bool) -> None:
    """Check that the machines of ``sessions`` form one cluster: of Pacemaker if ``on_corosync``, else of keepalived.

    Raises:
        AttachError: If they do not, or one cannot prove it.
        FencelineError: If one does not answer.
    """
    find_problem = _corosync_problem if on_corosync else _vrrp_problem
    for _ in range(_ATTEMPTS):
        if (problem := find_problem(sessions)) is None:
            return
    raise AttachError(
        f"{problem}, so it may belong to another cluster. Nothing was changed. Check which machine that name leads "
        "to, and that the cluster is healthy"
    )


def require_outsiders(members: Sequence[RelaySession], probe_host: Host | None) -> None:
    """Check that neither this machine nor ``probe_host`` is one of the ``members``.

    A member reaches its own VIP without the network, and so would miss the outage that clients see.

    Raises:
        AttachError: If one is, or ``probe_host`` cannot be reached.
    """
    boots = {"this machine": _BOOT_ID.read_text().strip()}
    if probe_host:
        with contextlib.closing(Relay(probe_host.ssh, probe_host.host_key, needs_root=False)) as relay:
            boots[f"the probe host {probe_host.ssh}"] = relay.boot
    for (name, boot), member in itertools.product(boots.items(), members):
        if boot == member.relay.boot:
            raise AttachError(f"{name} is the member {member.destination}: use a machine outside the cluster")


def _corosync_problem(sessions: Sequence[RelaySession]) -> str | None:
    expected: dict[str, set[str]] = {}
    for session in sessions:
        output = session.run(_COROSYNC_COMMAND, check=False).out
        facts = {name: set(re.findall(pattern, output, re.M)) for name, pattern in _FACTS.items()}
        if not (facts[_RING] and facts[_CONTROLLERS]):
            return f"{session.destination} is not a running member of a Pacemaker cluster"
        expected = expected or facts
        if differing := [name for name in _FACTS if facts[name] != expected[name]]:
            return f"{session.destination} has another {differing[0]} than {sessions[0].destination}"
    return None


def _vrrp_problem(sessions: Sequence[RelaySession]) -> str | None:
    """Return a problem unless advertisements, which one director sent and another received, connect all of them."""
    with ThreadPoolExecutor(len(sessions)) as pool:
        (sent, received), *others = pool.map(_advertisements, sessions)
    strangers = dict(zip(sessions[1:], others, strict=True))
    for _ in others:
        for session, (its_sent, its_received) in list(strangers.items()):
            if its_sent & received or its_received & sent:
                sent, received = sent | its_sent, received | its_received
                del strangers[session]
    if not strangers:
        return None
    return f"{next(iter(strangers)).destination} is not in a VRRP group with {sessions[0].destination}"


def _advertisements(session: RelaySession) -> tuple[set[str], set[str]]:
    """Return the hashes of the advertisements that a director sends, and of those that it receives as a backup."""
    text = re.sub(r"[#!].*", "", read_keepalived_conf(session))
    interval_s = max([1.0, *map(float, re.findall(r"\badvert_int\s+(\d+(?:\.\d+)?)", text))])
    router_ids = sorted(set(re.findall(r"\bvirtual_router_id\s+(\d+)", text)))
    command = ["python3", "-S", "-", str(interval_s), *router_ids]
    output = session.run(command, _LISTEN_TIMEOUT_S, text=_VRRP_PROGRAM.read_text()).out
    return set(re.findall(r"^sent (\w+)", output, re.M)), set(re.findall(r"^received (\w+)", output, re.M))
