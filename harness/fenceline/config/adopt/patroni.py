"""Adoption of a Patroni cluster. Patroni runs the input's file; see its manual, "YAML Configuration Settings"."""

from __future__ import annotations

import copy
import re
from collections.abc import Iterator
from typing import Any

import yaml

from fenceline.config.adopt.adoption import Adoption, with_files
from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.installation import Installation
from fenceline.config.adopt.network_layout import FALLBACK_NETWORK
from fenceline.config.adopt.software.postgresql import SITE_SETTINGS
from fenceline.config.adopt.software.recipe import SITE_SETTING
from fenceline.config.adopt.supplied import Supplied
from fenceline.config.convert.members import Members
from fenceline.config.convert.validation import validate_topology
from fenceline.config.describe.applications import ASYNCHRONOUS_RPO
from fenceline.config.describe.patroni import PatroniCluster
from fenceline.config.formats.names import identifier
from fenceline.config.formats.patroni import (
    dynamic_settings,
    is_on,
    is_synchronous,
    parse_patroni,
    section,
)
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.source_config import SourceConfig
from fenceline.model.topology import Topology
from fenceline.stacks.patroni.config import WATCHDOG, patroni_yml

_Path = tuple[str, ...]
_MIN_MEMBERS = 3  # each runs etcd
#: pg_rewind needs checksums or wal_log_hints, and the generated database was created without either.
_ENABLE_CHECKSUMS = (
    "[ -e /srv/pgsql/checksums ] || "
    "{ /usr/lib/postgresql/*/bin/pg_checksums --enable /srv/pgsql/data && touch /srv/pgsql/checksums; }"
)
_OTHER_STORES = ("consul", "zookeeper", "exhibitor", "kubernetes", "raft")
#: The settings that come from the test cluster. The input's values for them describe the real site.
_FROM_TEST_CLUSTER: tuple[_Path, ...] = (
    *(("name",), ("log",), ("restapi",)),
    *(("postgresql", key) for key in ("listen", "connect_address", "data_dir", "bin_dir", "pgpass", "pg_hba")),
    ("postgresql", "authentication"),
)
#: The settings of a ``postgresql`` section that name programs, files or services of the real site.
_SITE_KEYS = ("config_dir", "custom_conf", "callbacks", "create_replica_methods", "recovery_conf", "pre_promote")


def adopt_patroni(cluster: PatroniCluster, name: str, dispositions: Dispositions) -> Adoption:
    """Adopt ``cluster``. etcd runs on the members, and keepalived holds an address on the primary."""
    config, files, sections = cluster.config, cluster.files, cluster.sections()
    for file in config.patroni:
        if not any(file is own for own in files.values()):
            change = "another file has the same member name, so this one is left out. Give each member its own name"
            dispositions.record_alteration(file.name, change, "always")
        if "pre_promote" in section(parse_patroni(file.source), "postgresql"):
            dispositions.record_alteration(file.name, "pre_promote is left out. Use provision", "member-loss")
    names, documents = list(files), [parse_patroni(file.source) for file in files.values()]
    spare = (each for number in range(len(names) + 1, 10) if (each := f"member-{number}") not in names)
    machines = [*names, *(next(spare) for _ in range(_MIN_MEMBERS - len(names)))]
    sections.services["pgsql"]["group"].append({"kind": "vip", "address": str(FALLBACK_NETWORK[200])})
    raw = {
        "name": identifier(name, "adopted"),
        "description": "adopted from " + ", ".join(file.name for file in config.files)[:200],
        "form_deadline": sections.form_deadline,
        "nodes": {machine: {} for machine in machines},
        "networks": {
            "service": {"role": "service", "subnet": str(FALLBACK_NETWORK)},
            "management": {"role": "management", "subnet": "10.90.4.0/24"},
        },
        "stack": with_files(sections.stack),
        "fencing": sections.fencing,
        "services": sections.services,
    }
    topology = validate_topology(raw, config.patroni[0].name)
    installation = Installation(config, Members({machine: machine for machine in machines}), {}, dispositions)
    for index, machine in enumerate(machines):
        own = index if index < len(names) else 0
        document = _adapted(documents[own], topology, machine, is_own=own == index)
        installation.add("/etc/patroni/config.yml", yaml.safe_dump(document, sort_keys=False), machine=machine)
        if own == index:
            _record_changes(files[machine], documents[own], document, dispositions)
    _add_watchdog_rules(config, sections.stack["watchdog"], installation, dispositions)
    if _can_rewind(documents[0]):
        installation.run(_ENABLE_CHECKSUMS)
    installation.not_tested.append("etcd's own settings, and the way by which clients find the primary")
    if len(names) < len(machines):
        added = ", ".join(machines[len(names) :])
        installation.not_tested.append(f"a cluster without {added}, which is not in the input and was added")
    if len(names) == 2:
        change = "a third member is added to the two in the input. Add its file, or use provision"
        dispositions.record_alteration(config.patroni[0].name, change, "member-loss")
    is_async = not is_synchronous(documents[0])
    questions = [(config.patroni[0].name, "How much may a failover lose?", f"an RPO of {ASYNCHRONOUS_RPO}")] * is_async
    return Adoption(raw, installation, sections.budget, questions)


def _add_watchdog_rules(
    config: SourceConfig, mode: str, installation: Installation, dispositions: Dispositions
) -> None:
    """Add the input's udev rules for the watchdog. Without any, the machines get the rule of Patroni's manual."""
    rules = [file for file in config.service_files if re.search(r'(?m)^[^#]*=="watchdog', file.source.text)]
    for file in rules:
        path = f"/etc/udev/rules.d/{identifier(file.basename.removesuffix('.rules'), 'watchdog')}.rules"
        installation.supply(Supplied(file.source, path, node=file.node))
    if mode == "automatic" and not rules:  # with required, a cluster that has no access would have no primary
        change = "Patroni gets access to the watchdog. Add your udev rule, or set watchdog.mode to required or off"
        dispositions.record_alteration(config.patroni[0].name, change, faults=("daemon-hang", "daemon-kill"))


def _can_rewind(document: dict[str, Any]) -> bool:
    """Return whether the real database has checksums or ``wal_log_hints``, which Patroni switches on by default."""
    hints = section(dynamic_settings(document), "postgresql", "parameters").get("wal_log_hints", True)
    return is_on(hints) or "data-checksums" in str(section(document, "bootstrap").get("initdb"))


def _adapted(original: dict[str, Any], topology: Topology, machine: str, is_own: bool) -> dict[str, Any]:
    """Return the file of ``machine``. Unless it ``is_own``, it is a copy of another member's."""
    document, generated = copy.deepcopy(original), yaml.safe_load(patroni_yml(topology, machine))
    store = "etcd" if "etcd" in document and "etcd3" not in document else "etcd3"
    for key in ("etcd", "etcd3", *_OTHER_STORES, *(() if is_own else ("tags",))):
        document.pop(key, None)
    document[store] = generated["etcd3"]
    postgresql = document["postgresql"] = section(document, "postgresql")
    for *parents, key in _FROM_TEST_CLUSTER:
        (postgresql if parents else document)[key] = (generated["postgresql"] if parents else generated)[key]
    for settings in (postgresql, section(dynamic_settings(document), "postgresql")):
        for key in _SITE_KEYS:
            settings.pop(key, None)
        parameters = section(settings, "parameters")
        for key in [key for key in parameters if re.fullmatch(SITE_SETTINGS, str(key))]:
            del parameters[key]
    needed = generated["bootstrap"]["dcs"]["postgresql"]["parameters"]
    postgresql["parameters"] = section(postgresql, "parameters") | generated["postgresql"]["parameters"]
    postgresql["parameters"] |= {key: value for key, value in needed.items() if re.fullmatch(SITE_SETTINGS, key)}
    if re.fullmatch(r"/dev/watchdog\d+", str(section(document, "watchdog").get("device"))):
        document["watchdog"]["device"] = WATCHDOG
    # The members start from a copy of an empty database, so Patroni does not bootstrap one.
    document["bootstrap"] = {"dcs": dynamic_settings(document)}
    return document


def _record_changes(file: InputFile, original: dict[str, Any], running: Any, dispositions: Dispositions) -> None:
    """Record each line of ``file`` with a value that is not in the document ``running``."""
    dispositions.record(file.name, "kept", "runs as /etc/patroni/config.yml")
    for path, lines in _leaves(yaml.compose(file.source.text, yaml.SafeLoader), ()):
        old, new = (section(document, *path[:-1]).get(path[-1]) for document in (original, running))
        if old == new:
            continue
        for line in lines:
            outcome = "is left out" if new is None else f"is {new}"
            dispositions.record(file.source.at(line), "stood in", f"{'.'.join(path)} {outcome}: {SITE_SETTING}")


def _leaves(node: Any, path: _Path) -> Iterator[tuple[_Path, range]]:
    """Yield the keys of each value that is not a mapping, with its lines."""
    for key, value in node.value:
        if isinstance(value, yaml.MappingNode):
            yield from _leaves(value, (*path, str(key.value)))
        else:
            last = value.end_mark.line + bool(value.end_mark.column and not isinstance(value, yaml.SequenceNode))
            yield (*path, str(key.value)), range(key.start_mark.line + 1, max(last, key.start_mark.line + 1) + 1)
