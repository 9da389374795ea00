"""Adoption of a Pacemaker cluster, or of one with cman and rgmanager. Pacemaker runs the input's CIB."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from dataclasses import replace

from fenceline.config.adopt.adoption import Adoption
from fenceline.config.adopt.cib_topology import CibTopology
from fenceline.config.adopt.cib_writer import CibWriter
from fenceline.config.adopt.corosync_writer import corosync_text
from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.installation import Installation
from fenceline.config.adopt.project_paths import why_not_installable
from fenceline.config.adopt.sbd import install_sbd
from fenceline.config.adopt.supplied import Supplied
from fenceline.config.convert.cluster_conf_cib import untranslated_attributes
from fenceline.config.describe.pacemaker import CibCluster
from fenceline.config.describe.saved_state import AGENT_STATE
from fenceline.config.formats.cluster_conf import differing_fence_actions
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.source_config import SourceConfig
from fenceline.core.errors import FencelineError
from fenceline.model.topology import Topology

#: The signs of Pacemaker 3 in a CIB or in crm text. Debian 13 has it.
_PACEMAKER_3 = re.compile(r'validate-with="pacemaker-4|dc-version\W+(value\W+)?3\.')

#: The drop-ins of the cluster's units, which may raise their timeouts.
_DROP_IN = re.compile(r"(?<![^/])(corosync|pacemaker|sbd)\.service\.d/[^/]+\.conf$")
_COROSYNC_CONF = "/etc/corosync/corosync.conf"
#: Pacemaker signs its CIB when it first writes it.
_HAS_RUN = "/var/lib/pacemaker/cib/cib.xml.sig"


def adopt_pacemaker(
    cluster: CibCluster, name: str, dispositions: Dispositions, forced_stubs: frozenset[str]
) -> Adoption:
    """Adopt ``cluster``. See ``make_project`` for the arguments.

    Raises:
        FencelineError: If it has nothing that could be observed.
    """
    config, cib = cluster.config, cluster.config.require_cib
    known = {each.id for each in cib.resources} | {each.get("id") for each in cluster.unused if each.tag == "primitive"}
    if forced_stubs - known:
        raise FencelineError(
            f"--stub {', '.join(sorted(forced_stubs - known))}: no such resource; there are {', '.join(sorted(known))}"
        )
    if config.cluster_conf is not None:
        _record_translation(*config.cluster_conf, dispositions)
    _record_state(cluster, dispositions)
    described = CibTopology(cluster, name, dispositions, forced_stubs)
    is_too_old = _choose_release(described)
    topology, installation = described.install()
    installation.not_tested += ["Pacemaker 3: the guests have Pacemaker 2.1, which may be too old"] * is_too_old
    files = {"adopted/cib.xml": (CibWriter(described, topology, installation).text, 0o600)}
    if config.corosync is not None:
        files["adopted/corosync.conf"] = corosync_text(config.corosync, described.layout, topology, dispositions), 0o644
        _add_other_corosync(described, topology, installation, files["adopted/corosync.conf"][0])
    else:
        assumed = f"{topology.stack.quorum.policy}, token {topology.stack.token:g} s, one link"
        question = "Which token timeout, votes and links does corosync.conf set?"
        described.questions.append((cib.source.name, question, f"{assumed}; add corosync.conf to the input"))
        installation.not_tested.append("corosync.conf, which is not in the input")
    if config.members_inferred_from:
        assumed = f"{', '.join(config.members)}, inferred from {config.members_inferred_from}"
        described.questions.append((cib.source.name, "Which nodes are the members? No file lists them.", assumed))
    if topology.fencing.sbd is not None:
        install_sbd(config, described.sbd_disks, described.layout.members, installation, dispositions)
    _add_drop_ins(config, installation)
    installation.run(
        *_locks_setup(config, topology, dispositions), *dict.fromkeys(_tickets_setup(config, dispositions))
    )
    _record_other_files(config, dispositions)
    return replace(described.adoption(installation), files=files)


def _choose_release(described: CibTopology) -> bool:
    """Choose the guest that fits the input's version of Pacemaker. Return whether it must be an older one."""
    if not _PACEMAKER_3.search(described.cib.source.text):
        return False
    packages = [package for recipe in described.real.values() for package in recipe.entry.get("packages", ())]
    if "postgresql" in packages:  # the recipe for the agent pgsql has the paths of Debian 12
        return True
    described.raw["guest"] = {"release": "trixie"}
    return False


def _record_state(cluster: CibCluster, dispositions: Dispositions) -> None:
    """Record what the CIB of normal operation lacks. A switch may have been forgotten, and so is an alteration."""
    cib = cluster.config.require_cib
    for bundle in cluster.bundles:
        dispositions.record(cib.at(bundle), "stood in", f"the bundle {bundle.get('id')} becomes a group")
    for element in cluster.unused:
        dispositions.record(cib.at(element), "left out", f"{element.get('id')}: not in use on the cluster")
    for pair in cluster.saved_state:
        why = f"{pair.get('name')}={pair.get('value')} is saved run-time state: the cluster is tested without it"
        dispositions.record(cib.at(pair), "left out", why)
        name = pair.get("name").replace("_", "-")
        is_in_effect = cluster.state is not None and name in ("standby", "target-role")
        if not (is_in_effect or AGENT_STATE.fullmatch(pair.get("name"))):
            change = f"{name} is removed. Save the configuration while the cluster is in normal operation"
            dispositions.record_alteration(cib.at(pair), change, "always")


def _record_translation(source: Source, root: Element, dispositions: Dispositions) -> None:
    """Record what the CIB for the cluster.conf ``root`` lacks."""
    same = "failover domains, recovery, votes, fence devices and start order"
    dispositions.record(source.name, "translated", f"Pacemaker replaces cman and rgmanager, with the same {same}")
    for element, pairs in untranslated_attributes(root):
        dispositions.record(source.at(element.line), "left out", f"<{element.tag}> {', '.join(pairs)}")
    for element in root.all("quorumd"):
        dispositions.record_alteration(source.at(element.line), "the quorum disk is left out", "member-loss")
    for node, message in differing_fence_actions(root):
        dispositions.record(source.at(node.line), "left out", message)


def _add_other_corosync(described: CibTopology, topology: Topology, installation: Installation, first: str) -> None:
    """Give each member its own corosync.conf, where that differs from the text ``first``."""
    dispositions = described.dispositions
    for other in described.config.other_corosync:
        text = corosync_text(other, described.layout, topology, dispositions)
        machine = described.layout.machine(other.node or "")
        if machine is None and text != first:
            dispositions.record(other.source.name, "ignored", "every member runs the first corosync.conf")
            change = "the file differs from the first, and is left out. Put it into a folder with its node's name"
            dispositions.record_alteration(other.source.name, change, "always")
        elif machine is not None and text != first:
            installation.add(_COROSYNC_CONF, text, machine=machine)


def _add_drop_ins(config: SourceConfig, installation: Installation) -> None:
    for file in config.service_files:
        match = _DROP_IN.search(file.path_on_node or file.name)
        if match and not why_not_installable(path := f"/etc/systemd/system/{match[0]}"):
            installation.supply(Supplied(file.source, path, node=file.node))


def _is_booth_file(file: InputFile) -> bool:
    return all(re.search(rf"(?m)^[ \t]*{key}[ \t]*=", file.source.text) for key in ("site", "ticket"))


def _record_other_files(config: SourceConfig, dispositions: Dispositions) -> None:
    for file in config.files:
        if file.kind in ("ha.cf", "authkeys", "cluster.conf"):
            dispositions.record(file.name, "translated", "Corosync replaces this membership layer")
    for file in config.service_files:
        if file.basename in ("multipath.conf", "iscsid.conf"):
            change = "the file is left out, and the nodes reach their disks by one path with iSCSI's defaults"
            dispositions.record_alteration(file.name, change, "storage-loss")
        if _is_booth_file(file):
            dispositions.record(
                file.name, "left out", "booth is not run: there is only one site, and it has all tickets"
            )


def _locks_setup(config: SourceConfig, topology: Topology, dispositions: Dispositions) -> Iterator[str]:
    """Yield the shell command that starts the lock manager, if one is needed and Pacemaker does not start it."""
    if topology.cluster_mountpoints and all(resource.type != "controld" for resource in config.require_cib.resources):
        if config.cluster_conf is None:  # cman starts it
            change = "no resource starts the lock manager, so it is started at each boot. Add ocf:pacemaker:controld"
            dispositions.record_alteration(config.require_cib.source.name, change, "always")
        yield "(until corosync-quorumtool -s; do sleep 1; done; systemctl start dlm) </dev/null >/dev/null 2>&1 &"


def _tickets_setup(config: SourceConfig, dispositions: Dispositions) -> Iterator[str]:
    """Yield shell commands that grant all tickets to this site, which is the only one.

    Only booth would grant them again after all nodes were down.
    """
    has_agent = any("booth" in resource.type for resource in config.require_cib.resources)
    has_booth = has_agent or any(map(_is_booth_file, config.service_files))
    for constraint in config.require_cib.constraints("rsc_ticket"):
        name = constraint.get("ticket")
        dispositions.record(
            config.require_cib.at(constraint),
            "stood in",
            f"{constraint.get('id')}: the ticket {name} is granted at {'every' if has_booth else 'the first'} start, "
            "because there is only one site and no booth",
        )
        command = f"crm_ticket --ticket {shlex.quote(name)} --grant --force"
        condition = "" if has_booth else f"[ -e {_HAS_RUN} ] || "
        yield f"{condition}(until {command}; do sleep 1; done) </dev/null >/dev/null 2>&1 &"
