"""The state of a cluster, read with OpenSSH and the nodes' own tools, and the differences between two states."""

from __future__ import annotations

import re
import subprocess
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree as ET

_SCRIPT = Path(__file__).with_name("node_state.sh")
_TIMEOUT_S = 20
#: What comes and goes by itself, by section: logins, resource agents, and temporary names.
_NOISE = {
    "processes": r"^[^T].* (sshd\S*|(pacemaker|keepalived).service (?!\2).*|\(udev-worker\))$",
    "files": r"/systemd-private-",
    "mounts": r"^/run/credentials/",
    "cib": r"name=last-lrm-refresh ",  # the time of the last cleanup
}


class Fact(NamedTuple):
    """One line in a ``section`` of node_state.sh."""

    node: str
    section: str
    text: str


def read_facts(ssh_config: Path, nodes: Sequence[str]) -> list[Fact]:
    """Return the facts of all ``nodes``. A node that does not answer has none."""

    def read(node: str) -> list[Fact]:
        command = ["timeout", str(_TIMEOUT_S), "ssh", "-F", str(ssh_config), node, _SCRIPT.read_text()]
        result = subprocess.run(
            command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, check=False
        )
        return [] if result.returncode else parse_facts(node, result.stdout)

    with ThreadPoolExecutor() as threads:
        return [fact for facts in threads.map(read, nodes) for fact in facts]


def parse_facts(node: str, output: str) -> list[Fact]:
    """Return the facts in the ``output`` of node_state.sh."""
    facts = []
    for part in re.split(r"^== ", output, flags=re.MULTILINE)[1:]:
        section, _, body = part.partition("\n")
        lines = _cib_lines(ET.fromstring(body)) if section == "cib" and body else body.splitlines()
        texts = [" ".join(line.split()) for line in lines]
        texts = [text for text in texts if text and not (section in _NOISE and re.search(_NOISE[section], text))]
        if section == "processes":
            texts = [("stopped" if text[0] == "T" else "running") + text[1:] for text in texts]
        facts += [Fact(node, section, text) for text in texts]
    return facts


def _cib_lines(cib: ET.Element) -> Iterator[str]:
    for configuration in cib.iterfind("configuration/*"):
        yield from _element_lines(configuration, "")
    for node in cib.iterfind("status/node_state"):
        yield f"{node.get('uname')} is {node.get('join')}"
        for pair in node.iterfind("transient_attributes//nvpair"):
            # An infinite fail count bans a resource. Lower ones, and promotion scores, are the cluster's own records.
            if pair.get("name") in ("standby", "maintenance") or pair.get("value") == "INFINITY":
                yield f"{node.get('uname')} has {pair.get('name')}={pair.get('value')}"


def _element_lines(element: ET.Element, parent: str) -> Iterator[str]:
    path = f"{parent}/{element.get('id', element.tag)}"
    yield " ".join([path, *(f"{name}={value}" for name, value in sorted(element.items()) if name != "id")])
    for child in element:
        yield from _element_lines(child, path)


def differences(before: Sequence[Fact], after: Sequence[Fact], movable: Collection[str] = ()) -> list[Fact]:
    """Return the facts that are new, with "+" before their text, and those that are gone, with "-".

    A fact that contains a ``movable`` word belongs to a service. It may change its node, but not its number.
    """

    def count(facts: Sequence[Fact]) -> Counter[Fact]:
        return Counter(
            fact._replace(node="any node") if any(word in fact.text for word in movable) else fact for fact in facts
        )

    old, new = count(before), count(after)
    changes = {"+": new - old, "-": old - new}
    return [fact._replace(text=f"{sign} {fact.text}") for sign, facts in changes.items() for fact in facts]
