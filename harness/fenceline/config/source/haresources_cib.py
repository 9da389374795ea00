"""The lines of haresources as groups of Pacemaker's: what rules ask of a CIB holds for them as well."""

from __future__ import annotations

import re
from dataclasses import replace

from fenceline.config.source.cib_view import Cib
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.source.line_files import LineFile
from fenceline.config.formats.cib.builder import CibBuilder, add_element, add_operation, add_pairs

_ADDRESS = re.compile(r"(?:IPaddr2?::)?(\d+\.\d+\.\d+\.\d+)(?:/(\d+))?(?:/([A-Za-z][\w.:-]*))?")


def with_haresources_cib(config: SourceConfig) -> SourceConfig:
    """``original`` with a CIB whose groups are the lines of its first haresources; each resource has its own line."""
    made = CibBuilder()
    for number, name in enumerate(config.members, 1):
        add_element(made.section("nodes"), "node", 1, id=str(number), uname=name)
    for file in config.haresources[:1]:
        for line, words in file.lines:
            names = [_add_resource(made, file, line, word, f"{word.partition('::')[0]}-{line}-{index}")
                     for index, word in enumerate(words[1:])]
            made.wrap(names, "group", f"{words[0]}-{line}", line)
    return replace(config, cib=Cib(config.haresources[0].source, made.root))


def _add_resource(made: CibBuilder, file: LineFile, line: int, word: str, name: str) -> str:
    """The primitive ``name`` that ``word`` stands for."""
    at = int(file.at_word(line, word).rpartition(":")[2])
    agent, *told = word.split("::")
    pairs: dict[str, str] = {}
    if match := _ADDRESS.match(word):
        agent, pairs = "IPaddr2", dict(zip(("ip", "cidr_netmask", "nic"), match.groups(""), strict=True))
    elif agent == "Filesystem":
        pairs = dict(zip(("device", "directory", "fstype", "options"), told, strict=False))
    elif agent == "LVM":
        pairs = {"volgrpname": "".join(told[:1])}
    kind = {"class": "ocf", "provider": "heartbeat"} if pairs else {"class": "lsb"}
    one = add_element(made.section("resources"), "primitive", at, id=name, **kind, type=agent)
    add_pairs(one, "instance_attributes", [(key, value) for key, value in pairs.items() if value], at)
    for action in ("start", "stop", "monitor"):
        add_operation(one, [action, "interval=30s" if action == "monitor" else "interval=0s", "timeout=120s"], at)
    return name
