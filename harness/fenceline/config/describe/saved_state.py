"""Removal of the run-time state that a saved CIB contains besides the configuration.

Configurations are often saved during maintenance, and agents keep their own state in the CIB. Either would keep a new
cluster from starting its resources.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace

from fenceline.config.formats.cib.values import UNPROMOTED_ROLES
from fenceline.config.formats.cib.view import Cib, deep_copy
from fenceline.config.formats.xml_tree import Element
from fenceline.config.source.source_config import SourceConfig
from fenceline.model import booleans

_SWITCHES = ("maintenance-mode", "stop-all-resources", "maintenance", "standby")
#: The attributes and properties in which the agents of replicated databases record the state of their copies.
AGENT_STATE = re.compile(r"master-.+|.+-data-status|.+_REPL_INFO|.+_replication_info|hana_\w+|lpa_\w+|runs_ers_\w+")


def without_saved_state(config: SourceConfig) -> tuple[SourceConfig, list[Element]]:
    """Return ``config`` with a CIB that lacks the state, and the name-value pairs that were removed."""
    cib = config.require_cib
    root = deep_copy(cib.as_written)
    removed = []
    for block in _blocks_with_state(root):
        for pair in [pair for pair in block.all("nvpair") if _is_state(pair.get("name"), pair.get("value"))]:
            block.children.remove(pair)
            removed.append(pair)
    stateless = Cib(cib.source, root, cib.by_pcs)
    stateless.obsolete_properties = cib.obsolete_properties
    return replace(config, cib=stateless), removed


def _blocks_with_state(root: Element) -> Iterator[Element]:
    """Yield the properties, the meta attributes and the nodes' attributes. The parameters of agents are no state."""
    for element in root.walk():
        if element.tag in ("cluster_property_set", "meta_attributes"):
            yield element
        elif element.tag == "node":
            yield from element.all("instance_attributes")


def _is_state(name: str, value: str) -> bool:
    name = name if AGENT_STATE.fullmatch(name) else name.replace("_", "-")
    if name == "target-role":
        return value.lower() in ("stopped", *UNPROMOTED_ROLES)
    if name in ("is-managed", "is-managed-default"):
        return booleans.PACEMAKER.is_false(value)
    if name in _SWITCHES:
        return booleans.PACEMAKER.is_true(value)
    # master-max and master-node-max are meta attributes of a clone.
    return bool(AGENT_STATE.fullmatch(name)) and name not in ("master-max", "master-node-max")
