"""The members of a Pacemaker cluster whose files do not list them."""

from __future__ import annotations

from collections.abc import Iterable

from fenceline.config.formats.cib.fencing import fence_targets
from fenceline.config.formats.cib.view import Cib


def infer_members(cib: Cib, hosts: Iterable[str], expected_count: int = 0) -> tuple[str, dict[str, int]]:
    """Infer the members of a cluster whose configuration does not list them.

    The candidates are, in order: the ``hosts`` in the DRBD files, and the nodes in constraints, fence devices and
    database replica lists. The first with exactly ``expected_count`` names is used, or with at least two if that is 0.

    Returns:
        (a description of the evidence, {name: its line, or 0}), or ("", {}).
    """
    constrained = {
        name: element.line
        for block in cib.root.all("constraints")
        for element in block.walk()
        for name in (element.get("node"), element.get("value") if element.get("attribute") == "#uname" else "")
        if name
    }
    fenced = {name: device.element.line for device in cib.devices for name in fence_targets(device)}
    replicas = {
        name: element.line
        for block in cib.root.all("resources")
        for element in block.walk()
        if element.tag == "nvpair" and element.get("name") == "node_list"
        for name in element.get("value").split()
    }
    for evidence, candidates in (
        ("DRBD's files", dict.fromkeys(hosts, 0)),
        ("its constraints", constrained),
        ("its fencing devices", fenced),
        ("its databases", replicas),
    ):
        if len(candidates) == expected_count if expected_count else len(candidates) > 1:
            return evidence, dict(sorted(candidates.items())) if expected_count else candidates
    return "", {}
