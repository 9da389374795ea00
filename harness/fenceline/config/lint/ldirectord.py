"""ldirectord.cf: virtual servers where nobody answers, real servers that never go, or never come."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from difflib import get_close_matches

from fenceline.config.lint.diagnostic import SHOWN_BY_REAL_SERVER_LOSS, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.lint.addresses import floating_addresses


@dataclass(frozen=True, slots=True)
class Virtual:
    """A ``virtual=`` with its own lines: {word: [(value, place)]}; ``common`` are those of the whole file."""

    address: str
    place: str
    common: dict[str, list[tuple[str, str]]]
    own: dict[str, list[tuple[str, str]]] = field(default_factory=dict)

    def last(self, word: str) -> tuple[str, str]:
        """(value, place) of what holds for ``word``; empty where nothing says it."""
        return (self.own.get(word) or self.common.get(word) or [("", self.place)])[-1]


def _files(config: SourceConfig) -> Iterator[InputFile]:
    return (one for one in config.service_files if re.search(r"^virtual\s*=", one.source.text, re.MULTILINE)
            and re.search(r"^\s+real\s*=", one.source.text, re.MULTILINE))


def virtuals(config: SourceConfig) -> Iterator[Virtual]:
    """All virtual servers of all of its files."""
    for one in _files(config):
        common: dict[str, list[tuple[str, str]]] = {}
        here: Virtual | None = None
        for number, line in enumerate(one.source.text.splitlines(), 1):
            match = re.match(r"(\s*)(\w+)\s*=\s*(.*?)\s*$", line.partition("#")[0])
            if match and re.match(r"virtual\s*=", line):
                if here is not None:
                    yield here
                here = Virtual(match[3], one.source.at(number), common)
            elif match:
                told = here.own if here is not None and match[1] else common
                told.setdefault(match[2], []).append((match[3].strip('"'), one.source.at(number)))
        if here is not None:
            yield here


@rule("ldirectord-elsewhere", "ldirectord(8): virtual; haresources: ldirectord::FILE", SHOWN_BY_POWER_LOSS)
def elsewhere(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A virtual server at an address that no director ever has; a file that is called otherwise."""
    there = floating_addresses(config)
    for one in virtuals(config):
        address = re.sub(r":\w+$", "", one.address)
        if re.fullmatch(r"[\d.]+\.[\d.]+", address) and there and address not in there:
            yield diagnostic_at(one.place, message=f"virtual={one.address}: the cluster moves {', '.join(sorted(there))}, and not "
                                     "this address: nobody answers there")
    names = [one.basename for one in _files(config)]
    for file in config.haresources:
        for line, words in file.lines:
            for word in words:
                told = word.partition("ldirectord::")[2].rpartition("/")[2]
                if told and told not in names and get_close_matches(told, names, 1, 0.8):
                    yield diagnostic_at(file.at_word(line, word), message=f"{word}: there is {' and '.join(sorted(set(names)))}: "
                                                            "ldirectord does not start")


@rule("ldirectord-servers", "ldirectord(8): real, checktype, quiescent", SHOWN_BY_REAL_SERVER_LOSS)
def servers(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Real servers that are one, that are asked on a port which they have not, or that nobody looks at."""
    for one in virtuals(config):
        seen: dict[str, str] = {}
        ways: dict[str, str] = {}
        for text, place in one.own.get("real", ()):
            address, way, *_ = [*text.split(), ""]
            if (first := seen.setdefault(address, place)) != place:
                yield diagnostic_at(place, first, message=f"real={address} is there twice: there is a server less than it seems")
            port, its = (told.rpartition(":")[2] for told in (address, one.address))
            if way in ("gate", "ipip") and ":" in one.address and ":" in address and port != its:
                yield diagnostic_at(place, message=f"real={address}: {way} can't change the port {its}: the server is asked on a "
                                     "port that it does not listen on")
            ways.setdefault(way, place)
        if len(ways) > 1:
            yield diagnostic_at(*reversed(ways.values()), message=f"virtual={one.address}: {' and '.join(ways)} among its servers: "
                                                    "they are set up for one of them")
        port = one.last("checkport")[0] or one.address.rpartition(":")[2]
        asked, where = one.last("service")
        if {asked: port} in ({"http": "443"}, {"https": "80"}) and one.last("checktype")[0] in ("", "negotiate"):
            yield diagnostic_at(where, message=f"virtual={one.address}: service={asked} is asked on port {port}, where it is not "
                                 "spoken: all servers are taken for dead")
        kind, place = one.last("checktype")
        if kind in ("off", "on"):
            yield diagnostic_at(place, message=f"virtual={one.address}: checktype={kind}: " + (
                "no server is ever used" if kind == "off" else "clients are sent to a server that is dead, too"))
    quiet = [(place, persistent) for one in virtuals(config) for value, place in [one.last("quiescent")]
             if value == "yes" and (persistent := one.last("persistent"))[0]]
    if quiet:
        yield diagnostic_at(*(place for place, _ in quiet), *(place for _, (_, place) in quiet),
                 message=f"quiescent=yes with persistent={quiet[0][1][0]}: clients that were sent to a server stay with "
                      "it when it is dead")
