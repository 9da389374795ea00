"""Services that may be on one node, and listen on one port: who comes second does not start."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import combinations

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, SHOWN_BY_MOVE, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.source.line_files import read_ini
from fenceline.config.lint.paths import may_meet

_ADDRESS = r"(?:([\w.*-]*|\[\S*\]):)?"
#: (who, his files, what they must have, where he says (address, port))
_LISTENERS = (
    (r"nginx", r".*", r"(?m)^\s*server\s*\{", rf"\s*listen\s+{_ADDRESS}(\d+)\b(?!.*\b(?:udp|quic)\b)"),
    (r"apache2?|httpd", r".*", r"", rf"\s*Listen\s+{_ADDRESS}(\d+)\b"),
    (r"haproxy", r"haproxy.*", r"", rf"\s*bind\s+{_ADDRESS}(\d+)\b"),
    (r"tomcat[\d.]*", r"server\.xml", r"", r"\s*<(?:Connector|Server)\b()[^>]*\bport=\"(\d+)\""),
    (r"pgsql|postgresql.*", r"postgresql.*\.conf", r"", r"()port\s*=\s*(\d+)"),
    (r"mysqld?|mariadb", r".*\.cnf", r"(?m)^\[(?:mysqld|mariadb|server)\]", r"()port\s*=\s*(\d+)"),
    (r"redis(-server)?", r"redis.*\.conf", r"", r"()port\s+(\d+)"),
    (r"squid", r"squid.*\.conf", r"", rf"\s*http_port\s+{_ADDRESS}(\d+)\b"),
    (r"vsftpd", r"vsftpd.*\.conf", r"", r"()listen_port\s*=\s*(\d+)"),
)
_ANY = ("", "*", "0.0.0.0", None)


@cib_rule("port-twice", "bind(2): EADDRINUSE", SHOWN_BY_POWER_LOSS)
def twice(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two services of one node on one port, or one that wants it twice."""
    found = []
    for who, files, has, listens in _LISTENERS:
        mine = [one for one in config.cib.resources if re.fullmatch(who, one.type.removesuffix(".service"))]
        for file in config.service_files if len(mine) == 1 else ():
            # a client's part says where it asks
            text = re.sub(r"(?ms)^\[(?:client|mysql)\b.*?(?=^\[|\Z)", lambda match: "\n" * match[0].count("\n"),
                          file.source.text)
            if re.fullmatch(files, file.basename) and re.search(has, text):
                found += [(mine[0], match[1], match[2], file.source.at(number))
                          for number, line in enumerate(text.splitlines(), 1)
                          if (match := re.match(listens, line)) and match[2] != "0"]
    for (one, here, port, place), (other, there, its, where) in combinations(found, 2):
        is_same = here == there or here in _ANY or there in _ANY
        # hosts of one server share a port, and nodes have a file each
        if port == its and is_same and (may_meet(config.cib, one, other) if one is not other else (
                one.type.startswith("tomcat") and place.rpartition(":")[0] == where.rpartition(":")[0])):
            yield diagnostic_at(where, place, message=f"{other.id} and {one.id} both listen on port {port}: on one node the second "
                                        "of them does not start" if one is not other else
                     f"{one.id} listens on port {port} twice: it does not start as a whole")


@rule("nobody-let-in", "vsftpd.conf(5): listen, pasv_min_port, pasv_max_port", SHOWN_BY_MOVE)
def empty(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A range that ends before it begins, and an FTP server that waits for an inetd."""
    for file in config.service_files:
        told = read_ini(file).options
        for (section, word), (value, place) in told.items():
            most, there = told.get((section, word.replace("min", "max", 1)), ("", ""))
            if re.search("min.*port|port.*min", word) and value.isdigit() and most.isdigit() and 0 < int(most) < int(
                    value):
                yield diagnostic_at(place, there, message=f"{word} is {value}, and the most is {most}: there is no port between them")
        value, place = told.get(("", "listen"), ("", ""))
        if "vsftpd" in file.basename and value.upper() == "NO" and told.get(("", "listen_ipv6"), ("", ""))[
                0].upper() != "YES" and not any("inetd" in one.name for one in config.service_files):
            yield diagnostic_at(place, message="listen is off, also for IPv6: vsftpd ends at once, as it is to be started by an "
                                 "inetd")
