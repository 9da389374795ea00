"""An equivalent CIB for a cluster of rgmanager or of Heartbeat, so that code for Pacemaker applies to it too."""

from __future__ import annotations

import re
from dataclasses import replace

from fenceline.config.convert.cluster_conf_cib import CibTranslation
from fenceline.config.formats.cib.builder import CibBuilder, add_element, add_operation, add_pairs
from fenceline.config.formats.cib.view import Cib
from fenceline.config.formats.cluster_conf import cman_as_corosync_conf
from fenceline.config.source.line_files import LineFile
from fenceline.config.source.source_config import BlockFile, SourceConfig

#: An address in haresources: [IPaddr::]ADDRESS[/PREFIX_LENGTH][/INTERFACE].
_ADDRESS = re.compile(r"(?:IPaddr2?::)?(\d+\.\d+\.\d+\.\d+)(?:/(\d+))?(?:/([A-Za-z][\w.:-]*))?")


def with_cluster_conf_cib(config: SourceConfig) -> SourceConfig:
    """Return ``config`` with a CIB and a corosync.conf that are equivalent to its cluster.conf."""
    assert config.cluster_conf is not None
    source, root = config.cluster_conf
    return replace(
        config,
        cib=Cib(source, CibTranslation(root).configuration),
        corosync=BlockFile(source, cman_as_corosync_conf(root)),
    )


def with_haresources_cib(config: SourceConfig) -> SourceConfig:
    """Return ``config`` with a CIB that has a group for each line of the first haresources file."""
    builder = CibBuilder()
    for number, name in enumerate(config.members, 1):
        add_element(builder.section("nodes"), "node", 1, id=str(number), uname=name)
    for file in config.haresources[:1]:
        for line, tokens in file.lines:
            names = [
                _add_resource(builder, file, line, token, f"{token.partition('::')[0]}-{line}-{index}")
                for index, token in enumerate(tokens[1:])
            ]
            builder.wrap(names, "group", f"{tokens[0]}-{line}", line)
    return replace(config, cib=Cib(config.haresources[0].source, builder.root))


def haresources_parameters(token: str) -> tuple[str, dict[str, str]]:
    """Return the script of an entry of haresources, and the parameters of its OCF agent if it has one."""
    agent, *arguments = token.split("::")
    if match := _ADDRESS.match(token):
        return "IPaddr2", dict(zip(("ip", "cidr_netmask", "nic"), match.groups(""), strict=True))
    if agent == "Filesystem":
        return agent, dict(zip(("device", "directory", "fstype", "options"), arguments, strict=False))
    return agent, {"volgrpname": "".join(arguments[:1])} if agent == "LVM" else {}


def _add_resource(builder: CibBuilder, file: LineFile, line: int, token: str, name: str) -> str:
    """Add the primitive ``name`` for one haresources ``token``, and return ``name``."""
    token_line = file.at_word(line, token).line
    agent, pairs = haresources_parameters(token)
    agent_class = {"class": "ocf", "provider": "heartbeat"} if pairs else {"class": "lsb"}
    primitive = add_element(builder.section("resources"), "primitive", token_line, id=name, **agent_class, type=agent)
    add_pairs(primitive, "instance_attributes", [(key, value) for key, value in pairs.items() if value], token_line)
    for action in ("start", "stop", "monitor"):
        add_operation(
            primitive, [action, "interval=30s" if action == "monitor" else "interval=0s", "timeout=120s"], token_line
        )
    return name
