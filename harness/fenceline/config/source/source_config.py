"""The source configuration of one cluster: all input files, parsed by kind but not converted."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace
from typing import TypeGuard

from fenceline.attach.keepalived_syntax import INCLUDES
from fenceline.config.formats.blocks import Directive, parse_blocks
from fenceline.config.formats.cib.builder import logical_lines
from fenceline.config.formats.cib.upgrade import upgrade_cib
from fenceline.config.formats.cib.view import Cib, Primitive
from fenceline.config.formats.cluster_conf import cman_as_corosync_conf, has_services
from fenceline.config.formats.corosync import are_listed_by_address, nodelist_nodes, parse_corosync
from fenceline.config.formats.crm.parser import parse_crm
from fenceline.config.formats.crm.statements import extract_statements
from fenceline.config.formats.crm.truncation import is_truncated
from fenceline.config.formats.ha_cf import as_corosync_conf, runs_pacemaker
from fenceline.config.formats.keepalived.preprocessor import split_by_director
from fenceline.config.formats.names import identifier
from fenceline.config.formats.notes import Note, NoteCollector
from fenceline.config.formats.pcs_config import parse_pcs_config
from fenceline.config.formats.source import Location, Source
from fenceline.config.formats.xml_tree import Element, parse_xml
from fenceline.config.source.allow_lists import check_names
from fenceline.config.source.archives import NoText
from fenceline.config.source.file_kinds import CIB_KINDS, FILE_KINDS, tool_that_printed
from fenceline.config.source.file_selection import select_files
from fenceline.config.source.inferred_members import infer_members
from fenceline.config.source.input_files import (
    HOW_TO_GET_CIB,
    NO_TEXT,
    SBD_DUMP,
    SBD_SETTINGS,
    SERVICE_FILE,
    InputFile,
    missing_services_message,
)
from fenceline.config.source.line_files import (
    LineFile,
    LocatedValue,
    read_line_file,
    read_sysconfig,
    sbd_headers_from_commands,
    sbd_headers_from_dump,
    sbd_settings_from_pcs,
)
from fenceline.config.source.misspelled_node import correct_misspelled_node
from fenceline.config.source.pcs_commands import PcsCommands
from fenceline.config.source.tool_readers import read_with_crmsh
from fenceline.config.source.tools import Tools, ToolsError, find_tools
from fenceline.core.errors import FencelineError


@dataclass(frozen=True, slots=True)
class BlockFile:
    """A parsed file of nested blocks, such as corosync.conf. ``node`` is the same as in ``InputFile``."""

    source: Source
    root: Directive
    node: str | None = None

    def at(self, directive: Directive) -> str:
        """Return the location of a directive."""
        return self.source.at(directive.line)

    def at_key(self, block: Directive, key: str) -> str:
        """Return the location of the last ``key`` in ``block``, or of the block itself if it has no such key."""
        return self.at(block.last(key, f"{key}:") or block)

    def last(self, *path: str) -> LocatedValue | None:
        """Return the last value at ``path``, for example ("totem", "token")."""
        *blocks, name = path
        parents = [self.root]
        for block_name in blocks:
            parents = [child for block in parents for child in block.all(block_name)]
        matches = [child for block in parents for child in block.all(name, f"{name}:")]
        return LocatedValue(matches[-1].value, self.at(matches[-1])) if matches else None


@dataclass(slots=True)
class SourceConfig:
    """Everything that the input files say about one cluster.

    ``files`` is in the order of the command line. Any other field is None or empty if no file provides it.
    """

    files: list[InputFile]
    #: The guest image's tools, which then check the files' syntax.
    tools: Tools | None = None
    cib: Cib | None = None
    #: (file name, reason) for each file that is not read, for example because another file supersedes it.
    skipped_files: list[tuple[str, str]] = field(default_factory=list)
    #: A note for each crm statement or pcs command that could not be read.
    unread: list[Note] = field(default_factory=list)
    #: (location, message) for statements that crmsh complained about but accepted.
    tool_warnings: list[tuple[str, str]] = field(default_factory=list)
    #: The program that read the crm text or pcs commands, for the report.
    read_by: str = ""
    #: Where the member names were inferred from, if no file lists the members.
    members_inferred_from: str = ""
    corosync: BlockFile | None = None
    #: The other nodes' copies of corosync.conf.
    other_corosync: list[BlockFile] = field(default_factory=list)
    drbd: list[BlockFile] = field(default_factory=list)
    keepalived: list[BlockFile] = field(default_factory=list)
    patroni: list[InputFile] = field(default_factory=list)
    ha_cf: list[LineFile] = field(default_factory=list)
    haresources: list[LineFile] = field(default_factory=list)
    authkeys: list[LineFile] = field(default_factory=list)
    cluster_conf: tuple[Source, Element] | None = None
    sbd_settings: LineFile | None = None
    #: (disk, its timeouts by name) for each SBD disk header.
    sbd_dump: list[tuple[str, dict[str, LocatedValue]]] = field(default_factory=list)
    #: All other text files: the configuration of applications and of the nodes, and scripts.
    service_files: list[InputFile] = field(default_factory=list)
    #: (name in the node list, name used everywhere else, location). The configuration here uses the second name.
    misspelled_node: tuple[str, str, str] | None = None
    #: Whether the user gave a failover budget with the files. Otherwise the budget is derived from them.
    has_explicit_budget: bool = False
    #: The names of the machines, if these exist already. A member with such a name is not renamed.
    machine_names: Collection[str] = ()

    def machine_name(self, member: str, default: str) -> str:
        """Return the name of the machine for ``member``, or ``default`` if no valid character remains."""
        if member in self.machine_names:
            return member
        return identifier(member if re.fullmatch(r"[\d.]+|.*:.*", member) else member.split(".")[0], default)

    @property
    def require_cib(self) -> Cib:
        """The CIB, for a caller that knows that there is one."""
        assert self.cib is not None, "the configuration has no CIB"
        return self.cib

    @property
    def resources(self) -> Sequence[Primitive]:
        """The CIB's resources, without its fence devices. Empty without a CIB."""
        return self.cib.resources if self.cib else ()

    @property
    def corosync_nodes(self) -> list[Directive]:
        """The ``node`` blocks of corosync.conf. Empty without that file."""
        return nodes_of(self.corosync) if self.corosync else []

    @property
    def members(self) -> list[str]:
        """The member names, as the cluster spells them."""
        if self.cib is not None and self.cib.nodes:
            return list(self.cib.nodes)
        if self.corosync is not None:
            return [name for name in (_node_name(node) for node in nodes_of(self.corosync)) if name]
        if self.cluster_conf is not None:
            return [element.get("name") for element in self.cluster_conf[1].walk() if element.tag == "clusternode"]
        if self.ha_cf:
            return [name for _, names in self.ha_cf[0].all("node") for name in names]
        if self.patroni:
            return [file.node or file.name for file in self.patroni]
        return [
            file.node or file.source.name
            for file in self.keepalived
            if any(True for _ in file.root.all("vrrp_instance"))
        ]

    @property
    def known_nodes(self) -> set[str]:
        """All known node names in lower case, including Corosync's where they differ from the CIB's."""
        names = [*self.cib.nodes, *self.cib.remotes] if self.cib is not None else self.members
        corosync_names = map(_node_name, self.corosync_nodes)
        return {name.lower() for name in (*names, *corosync_names) if name}

    @property
    def unread_statements(self) -> dict[str, str]:
        """{location: the input's text} for the statements in ``unread``."""
        statements = _statements(self.cib.source) if self.cib is not None and self.unread else {}
        return {note.location: statements[note.location] for note in self.unread if note.location in statements}

    def option(self, name: str) -> LocatedValue | None:
        """Return a cluster property of the CIB, or None if it is not set."""
        setting = self.cib.properties.get(name) if self.cib is not None else None
        return LocatedValue(*setting) if setting else None

    def option_location(self, name: str) -> str:
        """Return the location of a cluster property that is known to be set."""
        return self.require_cib.properties[name][1]

    @property
    def has_quorum_device(self) -> bool:
        """Whether corosync.conf configures a quorum device."""
        return self.corosync is not None and any(
            True for block in self.corosync.root.all("quorum") for _ in block.all("device")
        )

    @property
    def is_two_node(self) -> bool:
        """Whether the cluster has two members and no quorum device to break a tie."""
        return len(self.members) == 2 and not self.has_quorum_device


class CibConfig(SourceConfig):
    """The type of a ``SourceConfig`` that has a CIB. It is for annotations only: test for it with ``has_cib``."""

    cib: Cib


def has_cib(config: SourceConfig) -> TypeGuard[CibConfig]:
    """Return whether the configuration has a CIB, that is, whether Pacemaker runs the services."""
    return config.cib is not None


class IncompleteConfigError(FencelineError):
    """The files can be parsed, but lack the members or the services. ``config`` holds what they say."""

    def __init__(self, message: str, config: SourceConfig) -> None:
        super().__init__(message)
        self.config = config


class MembershipOnlyError(IncompleteConfigError):
    """The only cluster file in the input is a corosync.conf."""


def nodes_of(corosync: BlockFile) -> list[Directive]:
    """Return the ``node`` blocks of the nodelist."""
    return nodelist_nodes(corosync.root)


def interfaces_of(corosync: BlockFile) -> list[Directive]:
    """Return the ``interface`` blocks of the totem section: one for each link that has settings."""
    return [interface for block in corosync.root.all("totem") for interface in block.all("interface")]


def multicast_rings(corosync: BlockFile | None) -> int:
    """Return the number of Corosync 2's redundant rings over multicast, which need no addresses in the nodelist."""
    if corosync is None:
        return 0
    mode, transport = (corosync.last("totem", key) for key in ("rrp_mode", "transport"))
    if mode is None or mode.value == "none" or (transport is not None and transport.value != "udp"):
        return 0
    return sum(each.name.rstrip(":") == "bindnetaddr" for ring in interfaces_of(corosync) for each in ring.body or ())


def _statements(source: Source) -> dict[str, str]:
    """Return {location of a line: the statement that it belongs to}. A statement may be continued over lines."""
    starts = dict(logical_lines(source))
    statements: dict[str, str] = {}
    text = ""
    for number in range(1, len(source.text.splitlines()) + 1):
        text = starts.get(number, text)
        statements[source.at(number)] = text
    return statements


def _node_name(node: Directive) -> str:
    values = {directive.name.rstrip(":"): directive.value for directive in node.body or ()}
    return values.get("name") or values.get("ring0_addr", "")


def read_source_config(files: Sequence[InputFile], tools: Tools | None = None) -> SourceConfig:
    """Parse the input files of one cluster.

    Args:
        files: The result of ``read_input_files``.
        tools: If given, crmsh reads crm text. Otherwise Fenceline's built-in parser does. pcs commands are always read
            by pcs.

    Raises:
        FencelineError: If a file cannot be parsed, the files belong to two clusters, or none defines the services.
    """
    config = SourceConfig([file for file in files if file.kind != NO_TEXT], tools)
    config.skipped_files += [(file.name, file.source.reason) for file in files if isinstance(file.source, NoText)]
    files, superseded = select_files(config.files)
    config.skipped_files += superseded
    kinds = {file.kind for file in files}
    if kinds & set(CIB_KINDS):  # With a CIB, an ha.cf only configures the messaging layer below Pacemaker.
        kinds.discard("ha.cf")
        if not any(has_services(parse_xml(file.source)) for file in files if file.kind == "cluster.conf"):
            kinds.discard("cluster.conf")  # So does a cluster.conf without services.
    if "patroni.yml" in kinds:  # Then keepalived is only the way to the database.
        files = [replace(file, kind=SERVICE_FILE) if file.kind == "keepalived.conf" else file for file in files]
        kinds.discard("keepalived.conf")
    clusters = [kind for kind in FILE_KINDS if FILE_KINDS[kind].defines_cluster and kind in kinds]
    if len(clusters) > 1:
        names = [next(file.name for file in files if file.kind == kind) for kind in clusters]
        raise FencelineError(
            f"{' and '.join(names)} belong to two different clusters ({' and '.join(clusters)}): give the files of "
            "one cluster"
        )
    # Read the CIB last: unless pcs commands set the cluster up, the nodes come from corosync.conf.
    for file in sorted(files, key=lambda file: file.kind in CIB_KINDS):
        is_only_of_its_kind = [other.kind for other in files].count(file.kind) == 1
        _read_file(config, file, is_only_of_its_kind)
    if config.cib is not None and config.ha_cf:
        _use_heartbeat_membership(config)
    if config.cib is not None and config.cluster_conf is not None:
        source, root = config.cluster_conf
        config.corosync = config.corosync or BlockFile(source, cman_as_corosync_conf(root))
        config.cluster_conf = None
    try:
        _check_complete(config)
    except IncompleteConfigError:
        raise
    except FencelineError as error:
        raise IncompleteConfigError(error.message, config) from None
    if config.cib is not None:
        corosync_root, at = (config.corosync.root, config.corosync.at) if config.corosync else (None, str)
        config.misspelled_node = correct_misspelled_node(config.cib, config.members, corosync_root, at)
    return config


def _read_file(config: SourceConfig, file: InputFile, is_only_of_its_kind: bool) -> None:
    source = file.source
    if file.kind in ("crm", "pcs", SERVICE_FILE):
        config.sbd_dump += sbd_headers_from_commands(source)
        config.sbd_settings = config.sbd_settings or sbd_settings_from_pcs(source)
    if file.kind in CIB_KINDS:
        if config.cib is not None:
            raise FencelineError(
                f"{config.cib.source.name} and {source.name} are both Pacemaker configurations: give only one"
            )
        config.cib = _read_cib(config, file)
    elif file.kind == "corosync.conf":
        corosync = BlockFile(source, parse_corosync(source), file.node)
        if config.corosync is None or config.corosync.source.text == "":
            config.corosync = corosync
        else:
            config.other_corosync.append(corosync)
    elif file.kind == "drbd.conf":
        config.drbd.append(BlockFile(source, parse_blocks(source, "#", by_line=False)))
    elif file.kind == "keepalived.conf":
        config.keepalived += [
            BlockFile(director, parse_blocks(director, "#!", by_line=True), name or file.node)
            for name, director in split_by_director(source, is_only_of_its_kind)
        ]
    elif file.kind in ("ha.cf", "haresources", "authkeys"):
        getattr(config, file.kind.replace(".", "_")).append(read_line_file(file, file.kind == "haresources"))
    elif file.kind == "patroni.yml":
        config.patroni.append(file)
    elif file.kind == "cluster.conf":
        if config.cluster_conf is not None:
            raise FencelineError(
                f"{config.cluster_conf[0].name} and {source.name} are both cluster.conf files: give only one"
            )
        config.cluster_conf = (source, parse_xml(source))
    elif file.kind == SBD_SETTINGS:
        config.sbd_settings = read_sysconfig(file)
    elif file.kind == SBD_DUMP:
        config.sbd_dump += sbd_headers_from_dump(source)
    else:
        config.service_files.append(file)


def _use_heartbeat_membership(config: SourceConfig) -> None:
    """Handle Pacemaker on top of Heartbeat: ha.cf takes the place of corosync.conf, and haresources is unused."""
    collector = NoteCollector()
    ha_cf = config.ha_cf[0]
    if config.corosync is None:
        config.corosync = BlockFile(ha_cf.source, as_corosync_conf(collector, ha_cf.source), ha_cf.node)
        config.unread += collector.notes
    config.skipped_files += [
        (file.source.name, "Heartbeat ignores this file when ha.cf enables crm") for file in config.haresources
    ]
    config.ha_cf, config.haresources = [], []


def _read_cib(config: SourceConfig, file: InputFile) -> Cib:
    if file.kind == "cib":
        root = upgrade_cib(parse_xml(file.source))
        configuration = root if root.tag == "configuration" else root.first("configuration")
        if configuration is None:
            raise FencelineError(f"{file.name} has no <configuration> element: give a complete CIB")
        # Ids of this form show that pcs generated the CIB. pcs also fills in each agent's default timeouts.
        return Cib(
            file.source, configuration, by_pcs=re.search(r'id="[\w.-]+-monitor-interval-', file.source.text) is not None
        )
    crm_statements = extract_statements(file.source) if file.kind == "crm" else []
    if file.source.text.rstrip().endswith("\\") or (crm_statements and is_truncated(crm_statements[-1][1])):
        last = file.source.at(len(file.source.text.rstrip().splitlines()))
        raise FencelineError(f"{last}: the text ends in the middle of a statement: the file is truncated")
    collector = NoteCollector()
    if file.kind == "pcs config":
        root, printed_corosync = parse_pcs_config(collector, file.source)
        if printed_corosync is not None and config.corosync is None:
            config.corosync = BlockFile(file.source, printed_corosync)
        config.unread += collector.notes
        return Cib(file.source, root, by_pcs=True)
    if file.kind == "pcs":
        commands = PcsCommands(file.source, config.tools or find_tools(), collector)
        if config.corosync is None and (setup := commands.corosync_conf()):
            config.corosync = BlockFile(setup, parse_corosync(setup))
        root = commands.configuration(config.members)
        config.read_by = "pcs from the guest image"
        config.unread += collector.notes
    else:
        root = _read_crm(config, file.source)
    return Cib(file.source, root, by_pcs=file.kind == "pcs")


def _read_crm(config: SourceConfig, source: Source) -> Element:
    """Return the ``configuration`` element of crm text. ``config`` receives what was left out, and by which reader."""
    collector = NoteCollector()
    root = parse_crm(collector, source, config.members)
    check_names(source, root)
    notes = collector.notes
    try:
        if config.tools is None:
            raise ToolsError("it needs the guest image and the sandbox (see `fenceline doctor`)")
        reading = read_with_crmsh(config.tools, source, root, config.members)
        for location, message in reading.withheld:
            if location not in {note.location for note in notes}:  # crmsh's CIB would be incomplete
                raise ToolsError(f"{location}: {message}")
    except ToolsError as error:
        config.read_by = f"the built-in parser, because crmsh could not be run: {error}"
        config.unread += notes
        return root
    config.read_by = "crmsh from the guest image"
    config.tool_warnings += reading.warnings
    submitted = {source.at(number) for number, _ in extract_statements(source)}
    config.unread += [note for note in notes if note.location not in submitted]
    config.unread += [Note(Location.of(place), text) for place, text in (*reading.refused, *reading.withheld)]
    return reading.root


def _count_unnamed_members(config: SourceConfig) -> int:
    """Return the number of members if only their addresses are known, or 0 if a file names them."""
    nodes = config.corosync_nodes
    is_named = any(file.kind == "cib" for file in config.files) or not are_listed_by_address(nodes)
    return 0 if is_named or not set(config.members) <= {_node_name(node) for node in nodes} else len(nodes)


def _check_complete(config: SourceConfig) -> None:
    """Check that the configuration has members and services. Infer the members of a CIB that lists none."""
    if config.cib is not None:
        _check_cib_complete(config, config.cib)
        return
    if config.cluster_conf:
        source, root = config.cluster_conf
        if not config.members:
            raise FencelineError(
                f"{source.name} has no <clusternode>: give the complete /etc/cluster/cluster.conf of a node"
            )
        if not has_services(root):
            raise FencelineError(
                f"{source.name} has no service (<rm>): it defines only the members and their fencing. If Pacemaker "
                f"runs the services, give {HOW_TO_GET_CIB}, together with {source.name}"
            )
        return
    if config.keepalived:
        if not config.members:
            included = [f"{include.value}" for file in config.keepalived for include in file.root.all(*INCLUDES)]
            raise FencelineError(
                f"{config.keepalived[0].source.name} has no vrrp_instance, so no address can fail over. Give each "
                "director's file that has one"
                + (f", and the files that it includes: {', '.join(included)}" if included else "")
            )
        return
    if config.ha_cf and runs_pacemaker(config.ha_cf[0].source):
        raise FencelineError(
            f"{config.ha_cf[0].source.name} leaves the resources to Pacemaker (crm), so they are in the CIB and "
            f"haresources is not read. Give {HOW_TO_GET_CIB}, together with ha.cf"
        )
    if config.patroni or (config.ha_cf and config.haresources):
        return
    if config.ha_cf or config.haresources or config.authkeys:
        if config.ha_cf:
            for file in config.files:
                if file.basename == "haresources":
                    raise FencelineError(f"{file.name} has only comments: it defines no service")
        names = ", ".join(file.name for file in config.files if file.kind != SERVICE_FILE)
        raise FencelineError(
            f"the input has only {names}: give ha.cf and haresources together, preferably from each node"
        )
    if config.corosync is not None:
        raise MembershipOnlyError(_describe_corosync_only(config, config.corosync), config)
    raise FencelineError(missing_services_message([file.name for file in config.files]) + _describe_tool_output(config))


def _check_cib_complete(config: SourceConfig, cib: Cib) -> None:
    """Check that the CIB has resources and members. Infer the members if no file names them."""
    if not cib.primitives:
        message = f"{cib.source.name} defines no resources. Give {HOW_TO_GET_CIB}"
        raise FencelineError("\n  - ".join((message, *map(str, config.unread))))
    unnamed_count = _count_unnamed_members(config)
    if not config.members or unnamed_count:
        hosts = [
            host
            for file in config.drbd
            for block in file.root.all("resource")
            for on in block.all("on")
            for host in on.words[1:]
        ]
        config.members_inferred_from, names = infer_members(cib, dict.fromkeys(hosts), unnamed_count)
        if names:
            cib.set_nodes(names)
    if not config.members:
        message = (
            f"{cib.source.name} names no node, and neither does any other file: add a corosync.conf with a nodelist, "
            "or give the CIB of a running cluster"
        )
        raise FencelineError("\n  - ".join((message, *map(str, config.unread))))


def _describe_tool_output(config: SourceConfig) -> str:
    """Return a line for each input file that looks like a configuration but is a tool's output."""
    return "".join(
        f"\n  {file.name} is the output of {tool}, not a configuration"
        for file in config.service_files
        if (tool := tool_that_printed(file.source.text))
    )


def _describe_corosync_only(config: SourceConfig, corosync: BlockFile) -> str:
    """Return the message for a lone corosync.conf: what was understood, and what is missing."""
    nodes = nodes_of(corosync)
    links = {
        directive.name.rstrip(":")
        for node in nodes
        for directive in node.body or ()
        if re.fullmatch(r"ring\d+_addr:?", directive.name)
    }
    facts = [
        f"cluster {name.value}" if (name := corosync.last("totem", "cluster_name")) else "a cluster without a name",
        f"nodes {' and '.join(config.members) or 'not named'}",
        "one link" if len(links) <= 1 else f"{len(links)} links",
    ]
    if token := corosync.last("totem", "token"):
        facts.append(f"token {int(token.value) / 1000:g} s" if token.value.isdecimal() else f"token {token.value}")
    two_node, wait_for_all = corosync.last("quorum", "two_node"), corosync.last("quorum", "wait_for_all")
    if two_node and two_node.value == "1":
        facts.append(
            "two_node " + ("without" if wait_for_all and wait_for_all.value == "0" else "with") + " wait_for_all"
        )
    single_link_warning = (
        f"\n  {corosync.at(nodes[0])}: only one link: a single cable or switch failure splits the cluster"
        if (nodes and len(links) <= 1)
        else ""
    )
    return (
        f"{corosync.source.name} defines the members and their links, but no services. Understood: "
        f"{', '.join(facts)}. Missing: resources, constraints and fencing. Get {HOW_TO_GET_CIB}, and give both "
        f"files: fenceline adopt cib.xml {corosync.source.name}{single_link_warning}{_describe_tool_output(config)}"
    )
