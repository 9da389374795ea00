"""A whole cluster as it was handed over: every file read by its kind, nothing translated."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, field

from fenceline.config.source.allow_lists import check_names
from fenceline.config.source.cib_view import Cib
from fenceline.config.source.input_files import HOW_TO_GET_CIB, NO_TEXT, SBD_DUMP, SBD_SETTINGS, SERVICE_FILE, InputFile, missing_services_message
from fenceline.config.source.file_selection import select_files
from fenceline.config.source.tool_readers import read_with_crmsh, read_with_pcs
from fenceline.config.source.line_files import (
    LineFile,
    LocatedValue,
    sbd_settings_from_pcs,
    sbd_headers_from_dump,
    read_line_file,
    read_sysconfig,
    sbd_headers_from_commands,
)
from fenceline.config.source.misspelled_node import correct_misspelled_node
from fenceline.config.source.tools import Tools, ToolsError
from fenceline.config.formats.blocks import Directive, parse_blocks
from fenceline.config.convert.cib import mentioned
from fenceline.config.convert.cman import has_services, membership
from fenceline.config.convert.corosync import are_addresses, nodes_in, parse_corosync
from fenceline.config.convert.crmends import is_cut
from fenceline.config.convert.crmscript import statements
from fenceline.config.convert.crmshell import read_crm
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.hacf import messaging, runs_pacemaker
from fenceline.config.convert.keepalivedtext import INCLUDES, directors_of
from fenceline.config.convert.file_kinds import tool_that_printed
from fenceline.config.formats.cib.upgrade import upgrade_cib
from fenceline.config.convert.pcs import pcs_calls, read_pcs
from fenceline.config.convert.pcsconfig import read_config
from fenceline.config.formats.source import Source
from fenceline.config.convert.inputs.written_files import CIB_KINDS
from fenceline.config.formats.xml_tree import Element, parse_xml
from fenceline.core.errors import FencelineError


@dataclass(frozen=True, slots=True)
class BlockFile:
    """A file of braces, read; ``node`` as ``Handed`` has it."""

    source: Source
    root: Directive
    node: str | None = None

    def at(self, one: Directive) -> str:
        """The place of a directive."""
        return self.source.at(one.line)

    def last(self, *path: str) -> LocatedValue | None:
        """The last value at ``path``: ("totem", "token")."""
        *blocks, name = path
        found = [self.root]
        for word in blocks:
            found = [one for block in found for one in block.all(word)]
        told = [one for block in found for one in block.all(name, f"{name}:")]
        return LocatedValue(told[-1].value, self.at(told[-1])) if told else None


@dataclass(slots=True)
class SourceConfig:
    """``files`` in the order in which they were handed over; the rest is None or empty where nothing says it."""

    files: list[InputFile]
    cib: Cib | None = None
    #: [(file, why nobody reads it)]: another one says the same.
    skipped_files: list[tuple[str, str]] = field(default_factory=list)
    #: What the reader of crm text or of pcs commands could not read, with its place.
    unread: list[str] = field(default_factory=list)
    #: [(place, words)]: what the tool that read it has against what is there all the same.
    tool_warnings: list[tuple[str, str]] = field(default_factory=list)
    #: [(place, words)]: what the tool refuses, and its older release took: it is read as that did.
    outdated: list[tuple[str, str]] = field(default_factory=list)
    #: Who read it.
    read_by: str = ""
    #: Who names the members, where nobody lists them.
    members_inferred_from: str = ""
    corosync: BlockFile | None = None
    other_corosync: list[BlockFile] = field(default_factory=list)
    drbd: list[BlockFile] = field(default_factory=list)
    keepalived: list[BlockFile] = field(default_factory=list)
    ha_cf: list[LineFile] = field(default_factory=list)
    haresources: list[LineFile] = field(default_factory=list)
    authkeys: list[LineFile] = field(default_factory=list)
    cluster_conf: tuple[Source, Element] | None = None
    sbd_settings: LineFile | None = None
    sbd_dump: list[tuple[str, dict[str, LocatedValue]]] = field(default_factory=list)
    service_files: list[InputFile] = field(default_factory=list)
    #: (what a node is called in a list, what all others call it, the place): it has the second name here.
    misspelled_node: tuple[str, str, str] | None = None

    @property
    def members(self) -> list[str]:
        """The names of the members, as the cluster itself has them."""
        if self.cib is not None and self.cib.nodes:
            return list(self.cib.nodes)
        if self.corosync is not None:
            return [name for name in (_node_name(one) for one in nodes_of(self.corosync)) if name]
        if self.cluster_conf is not None:
            return [one.get("name") for one in self.cluster_conf[1].walk() if one.tag == "clusternode"]
        if self.ha_cf:
            return [name for _, words in self.ha_cf[0].all("node") for name in words]
        return [one.node or one.source.name for one in self.keepalived
                if any(True for _ in one.root.all("vrrp_instance"))]

    @property
    def known_nodes(self) -> set[str]:
        """All names by which nodes are known, in small letters: where the CIB has another one than Corosync, that of
        Corosync holds."""
        names = [*self.cib.nodes, *self.cib.remotes] if self.cib is not None else self.members
        own = [_node_name(one) for one in nodes_of(self.corosync)] if self.corosync is not None else []
        return {name.lower() for name in (*names, *own) if name}

    def option(self, name: str) -> LocatedValue | None:
        """A property of the CIB."""
        told = self.cib.properties.get(name) if self.cib is not None else None
        return LocatedValue(*told) if told else None

    @property
    def has_quorum_device(self) -> bool:
        """Whether there is a quorum device."""
        return self.corosync is not None and any(
            True for block in self.corosync.root.all("quorum") for _ in block.all("device"))

    @property
    def is_two_node(self) -> bool:
        """Whether two members have nobody who decides between them."""
        return len(self.members) == 2 and not self.has_quorum_device


class MembershipOnlyError(FencelineError):
    """Only a corosync.conf was handed over; ``original`` is what it says."""

    def __init__(self, message: str, config: SourceConfig) -> None:
        super().__init__(message)
        self.config = config


def nodes_of(corosync: BlockFile) -> list[Directive]:
    """The nodes of its nodelist."""
    return nodes_in(corosync.root)


def interfaces_of(corosync: BlockFile) -> list[Directive]:
    """The sections ``interface`` of its totem, one for each link that something is said of."""
    return [one for block in corosync.root.all("totem") for one in block.all("interface")]


def _node_name(node: Directive) -> str:
    values = {one.name.rstrip(":"): one.value for one in node.body or ()}
    return values.get("name") or values.get("ring0_addr", "")


def read_source_config(files: Sequence[InputFile], tools: Tools | None = None) -> SourceConfig:
    """The cluster that ``files`` are of. crm text and pcs commands are read by crmsh and pcs where there are ``tools``,
    by readers of ours where not.

    Raises:
        FencelineError: one can't be read, they are of two clusters, or what tells the services is missing.
    """
    config = SourceConfig([one for one in files if one.kind != NO_TEXT])
    config.skipped_files += [(one.name, one.source.why) for one in files if one.kind == NO_TEXT]
    files, same = select_files(config.files)
    config.skipped_files += same
    kinds = {one.kind for one in files}
    if kinds & set(CIB_KINDS):  # heartbeat's messages below Pacemaker
        kinds.discard("ha.cf")
        if not any(has_services(parse_xml(one.source)) for one in files if one.kind == "cluster.conf"):
            kinds.discard("cluster.conf")  # cman's
    clusters = [kind for kind in ("ha.cf", "keepalived.conf", *CIB_KINDS, "cluster.conf") if kind in kinds]
    if len(clusters) > 1:
        names = [next(one.name for one in files if one.kind == kind) for kind in clusters]
        raise FencelineError(f"{' and '.join(names)} are of two clusters ({' and '.join(clusters)}): hand over the "
                             "files of one")
    # the nodes are in corosync.conf, where a script of pcs commands does not set the cluster up
    for one in sorted(files, key=lambda one: one.kind in CIB_KINDS):
        _read_file(config, one, tools, [each.kind for each in files].count(one.kind) == 1)
    if config.cib is not None and config.ha_cf:
        _use_heartbeat_membership(config)
    if config.cib is not None and config.cluster_conf is not None:
        source, root = config.cluster_conf
        config.corosync = config.corosync or BlockFile(source, membership(root))
        config.cluster_conf = None
    _check_complete(config)
    if config.cib is not None:
        told, at = (config.corosync.root, config.corosync.at) if config.corosync else (None, str)
        config.misspelled_node = correct_misspelled_node(config.cib, config.members, told, at)
    return config


def _read_file(config: SourceConfig, one: InputFile, tools: Tools | None, is_alone: bool) -> None:
    source = one.source
    if one.kind in ("crm", "pcs", SERVICE_FILE):
        config.sbd_dump += sbd_headers_from_commands(source)
        config.sbd_settings = config.sbd_settings or sbd_settings_from_pcs(source)
    if one.kind in CIB_KINDS:
        if config.cib is not None:
            raise FencelineError(f"{config.cib.source.name} and {source.name} are both a configuration of Pacemaker: "
                                 "hand over one")
        config.cib = _read_cib(config, one, tools)
    elif one.kind == "corosync.conf":
        read = BlockFile(source, parse_corosync(source), one.node)
        if config.corosync is None or config.corosync.source.text == "":
            config.corosync = read
        else:
            config.other_corosync.append(read)
    elif one.kind == "drbd.conf":
        config.drbd.append(BlockFile(source, parse_blocks(source, "#", by_line=False)))
    elif one.kind == "keepalived.conf":
        config.keepalived += [BlockFile(told, parse_blocks(told, "#!", by_line=True), name or one.node)
                                for name, told in directors_of(source, is_alone)]
    elif one.kind in ("ha.cf", "haresources", "authkeys"):
        getattr(config, one.kind.replace(".", "_")).append(read_line_file(one, one.kind == "haresources"))
    elif one.kind == "cluster.conf":
        if config.cluster_conf is not None:
            raise FencelineError(f"{config.cluster_conf[0].name} and {source.name} are both a cluster.conf: hand "
                                 "over one")
        config.cluster_conf = (source, parse_xml(source))
    elif one.kind == SBD_SETTINGS:
        config.sbd_settings = read_sysconfig(one)
    elif one.kind == SBD_DUMP:
        config.sbd_dump += sbd_headers_from_dump(source)
    else:
        config.service_files.append(one)


def _use_heartbeat_membership(config: SourceConfig) -> None:
    """Pacemaker on heartbeat's messages: ha.cf is in the place of corosync.conf, and haresources is nobody's."""
    draft = Draft("x", "x")
    one = config.ha_cf[0]
    if config.corosync is None:
        config.corosync = BlockFile(one.source, messaging(draft, one.source), one.node)
        config.unread += [note for note in draft.notes if "not expressed" in note]
    config.skipped_files += [(other.source.name, "with crm in ha.cf nobody reads it") for other in config.haresources]
    config.ha_cf, config.haresources = [], []


def _read_cib(config: SourceConfig, one: InputFile, tools: Tools | None) -> Cib:
    if one.kind == "cib":
        root = upgrade_cib(parse_xml(one.source))
        found = root if root.tag == "configuration" else root.first("configuration")
        if found is None:
            raise FencelineError(f"{one.name} has no <configuration>: it is no whole CIB")
        # pcs says no time where nobody does, and knows what is enough
        return Cib(one.source, found, by_pcs=re.search(r'id="[\w.-]+-monitor-interval-', one.source.text) is not None)
    said = statements(one.source) if one.kind == "crm" else []
    if one.source.text.rstrip().endswith("\\") or (said and is_cut(said[-1][1])):
        last = one.source.at(len(one.source.text.rstrip().splitlines()))
        raise FencelineError(f"{last}: the text ends in the middle of a statement: the file is not whole")
    draft = Draft("x", "x")
    if one.kind == "pcs config":
        root, votes = read_config(draft, one.source)
        if votes is not None and config.corosync is None:
            config.corosync = BlockFile(one.source, votes)
        config.unread += draft.notes
        return Cib(one.source, root, by_pcs=True)
    if one.kind == "crm":
        root, setup = read_crm(draft, one.source, config.members), None
    else:
        root, setup = read_pcs(draft, one.source, members=config.members)
        if setup is not None and config.corosync is None:
            config.corosync = BlockFile(one.source, setup)
    # what it says is read as sysconfig of sbd is
    notes = [note for note in draft.notes if "pcs stonith sbd enable" not in note]
    check_names(one.source, root)
    tool = "crmsh" if one.kind == "crm" else "pcs"
    if tools is None:
        config.read_by = f"our own reader: {tool} itself needs the guest image and the sandbox (fenceline doctor)"
    else:
        try:
            root, notes = _read_with_tool(config, one, tools, root, notes)
            config.read_by = f"{tool} of the guest image"
        except ToolsError as error:
            config.read_by = f"our own reader: {tool} could not be asked: {error}"
    config.unread += notes
    return Cib(one.source, root, by_pcs=one.kind == "pcs")


def _read_with_tool(config: SourceConfig, one: InputFile, tools: Tools, own: Element,
                notes: list[str]) -> tuple[Element, list[str]]:
    """(what the cluster's own tool makes of ``one``, what of it is left out).

    Raises:
        ToolsError: it could not be asked.
    """
    if one.kind == "crm":
        asked = {number for number, _ in statements(one.source)}
        read = read_with_crmsh(tools, one.source, own, config.members)
    else:
        calls = pcs_calls(one.source)
        asked = {call.line for call in calls if not call.is_of_setup}
        read = read_with_pcs(tools, one.source, calls, config.members or [
            node.get("uname") for block in own.all("nodes") for node in block.all("node")], own)
    unread = {note.partition(": ")[0] for note in notes}
    for place, words in read.withheld:
        if place not in unread:  # our reader knows it, so the tool's CIB would lack something
            raise ToolsError(f"{place}: {words}")
    config.tool_warnings += read.warnings
    lost = [(place, words) for place, words in read.refused if one.kind == "crm" or place in unread]
    if len(lost) < len(read.refused):
        # what an older release took, and our reader knows
        config.outdated += [one for one in read.refused if one not in lost]
        return own, notes
    kept = [note for note in notes if not any(note.startswith(f"{one.source.at(line)}: ") for line in asked)]
    return read.root, [*kept, *(f"{place}: {words}" for place, words in (*lost, *read.withheld))]


def _count_unnamed_members(config: SourceConfig) -> int:
    """How many members there are of whom only the addresses are known; 0 where somebody names them."""
    nodes = nodes_of(config.corosync) if config.corosync is not None else []
    is_named = any(one.kind == "cib" for one in config.files) or not are_addresses(nodes)
    return 0 if is_named or not set(config.members) <= {_node_name(one) for one in nodes} else len(nodes)


def _check_complete(config: SourceConfig) -> None:
    cib = config.cib
    if cib is not None:
        if not cib.primitives:
            told = f"{cib.source.name} has no resources: there is nothing that the cluster runs. Give {HOW_TO_GET_CIB}"
            raise FencelineError("\n  - ".join((told, *config.unread)))
        addresses = _count_unnamed_members(config)
        if not config.members or addresses:
            hosts = [host for one in config.drbd for block in one.root.all("resource") for on in block.all("on")
                     for host in on.words[1:]]
            config.members_inferred_from, names = mentioned(cib.root, dict.fromkeys(hosts), addresses)
            if names:
                cib.set_nodes(names)
        if not config.members:
            told = (f"{cib.source.name} names no node, nor does another file: give a corosync.conf with a nodelist "
                    "along, or the CIB of a cluster that runs")
            raise FencelineError("\n  - ".join((told, *config.unread)))
        return
    if config.cluster_conf:
        source, root = config.cluster_conf
        if not config.members:
            raise FencelineError(f"{source.name} has no <clusternode>: it names no member: give the whole file, as "
                                 "/etc/cluster/cluster.conf is on a node")
        if not has_services(root):
            raise FencelineError(f"{source.name} has no service (<rm>): it says who the members are and how they are "
                                 f"fenced, not what they run. If Pacemaker runs it, give {HOW_TO_GET_CIB}, and "
                                 f"{source.name} along")
        return
    if config.keepalived:
        if not config.members:
            parts = [f"{one.value}" for file in config.keepalived for one in file.root.all(*INCLUDES)]
            raise FencelineError(f"{config.keepalived[0].source.name} has no vrrp_instance: there is no address that "
                                 "could move. Give the file that has it, of each director" + (
                                     f", and what it includes: {', '.join(parts)}" if parts else ""))
        return
    if config.ha_cf and runs_pacemaker(config.ha_cf[0].source):
        raise FencelineError(f"{config.ha_cf[0].source.name} leaves the resources to Pacemaker (crm): what it "
                             f"runs is in its CIB, and haresources is not read. Give {HOW_TO_GET_CIB}, and ha.cf along")
    if config.ha_cf and config.haresources:
        return
    if config.ha_cf or config.haresources or config.authkeys:
        for one in config.files if config.ha_cf else ():
            if one.basename == "haresources":
                raise FencelineError(f"{one.name} has only comments: it names no service, nothing that the cluster "
                                     "runs")
        there = ", ".join(one.name for one in config.files if one.kind != SERVICE_FILE)
        raise FencelineError(f"there is only {there}: hand over ha.cf and haresources together, best of each node")
    if config.corosync is not None:
        raise MembershipOnlyError(_describe_corosync_only(config), config)
    raise FencelineError(missing_services_message([one.name for one in config.files]) + _describe_tool_output(config))


def _describe_tool_output(config: SourceConfig) -> str:
    """Which files look like a configuration, and are none."""
    return "".join(f"\n  {one.name} is what {tool} prints, and no configuration" for one in config.service_files
                   if (tool := tool_that_printed(one.source.text)))


def _describe_corosync_only(config: SourceConfig) -> str:
    """What was understood, and what else is needed."""
    corosync = config.corosync
    nodes = nodes_of(corosync)
    links = {one.name.rstrip(":") for node in nodes for one in node.body or ()
             if re.fullmatch(r"ring\d+_addr:?", one.name)}
    told = [f"cluster {name.value}" if (name := corosync.last("totem", "cluster_name")) else "a cluster without a name",
            f"nodes {' and '.join(config.members) or 'not named'}",
            "one link" if len(links) <= 1 else f"{len(links)} links"]
    if token := corosync.last("totem", "token"):
        told.append(f"token {int(token.value) / 1000:g} s" if token.value.isdigit() else f"token {token.value}")
    two_node, waits = corosync.last("quorum", "two_node"), corosync.last("quorum", "wait_for_all")
    if two_node and two_node.value == "1":
        told.append("two_node " + ("without" if waits and waits.value == "0" else "with") + " wait_for_all")
    single = f"\n  {corosync.at(nodes[0])}: one link only: one cable or switch is a split" if (
        nodes and len(links) <= 1) else ""
    return (f"{corosync.source.name} tells who the members are and how they talk, not what they run. Understood: "
            f"{', '.join(told)}. Missing: resources, constraints and fencing. Give {HOW_TO_GET_CIB}, and then both: "
            f"fenceline adopt cib.xml {corosync.source.name}{single}{_describe_tool_output(config)}")
