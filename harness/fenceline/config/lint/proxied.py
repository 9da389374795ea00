"""Proxies of the node's own services, against where those listen."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.source.agent_catalog import STORAGE_AGENTS
from fenceline.config.source.typos import intended_name
from fenceline.config.source.cib_view import Primitive
from fenceline.config.lint.diagnostic import SHOWN_BY_KILL, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.lint.addresses import colocated_units, node_addresses
from fenceline.config.lint.needs import HELPER_AGENTS

#: Where a proxy asks on its own node.
_ASKS = re.compile(r"\s*(?:(?:proxy|fastcgi|uwsgi|grpc)_pass|server\s|ProxyPass(?:Match)?\s|BalancerMember\s|"
                   r"connect\s*=).*?(?:127\.0\.0\.1|localhost|\[::1\]):(\d{2,5})\b", re.IGNORECASE)
#: Where it asks at an address.
_AWAY = re.compile(r"\s*(?:(?:proxy|fastcgi|uwsgi|grpc)_pass|server\s|ProxyPass(?:Match)?\s|BalancerMember\s).*?"
                   r"(?<![\d.])(\d+\.\d+\.\d+\.\d+)(?![\d.])", re.IGNORECASE)
#: Where somebody says on which port he listens.
_LISTENS = re.compile(r"(?:listen|port|bind|addr(?:ess)?)[\w.-]*[\"']?[\s=:]+[\"']?(?:[\w.*-]+:|\[\S*\]:|:)?"
                      r"(\d{2,5})\b", re.IGNORECASE)
_PROXIES = re.compile(r"nginx|apache2?|httpd|haproxy|lighttpd|stunnel4?|caddy|varnish")
#: What listens where, if nobody says otherwise.
_USUAL = {"gitea": 3000, "forgejo": 3000, "grafana-server": 3000, "jenkins": 8080, "minio": 9000, "prometheus": 9090,
          "mattermost": 8065, "tomcat": 8080, "tomcat8": 8080, "tomcat9": 8080, "tomcat10": 8080, "kibana": 5601}


def _behind(config: SourceConfig) -> list[Primitive]:
    """The services that a proxy may ask."""
    return [one for one in config.cib.resources if one.type not in (*STORAGE_AGENTS, *HELPER_AGENTS)
            and not _PROXIES.fullmatch(one.type.removesuffix(".service"))]


@cib_rule("proxied-to-one-node", "nginx: proxy_pass, upstream; Apache HTTP Server: ProxyPass", SHOWN_BY_POWER_LOSS)
def to_one_node(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A proxy that asks one node for what moves with it."""
    own, behind = node_addresses(config), _behind(config)
    proxies = [one for one in config.cib.resources if _PROXIES.fullmatch(one.type.removesuffix(".service"))]
    moves = {unit for one in proxies if one.clone is None for unit in colocated_units(config.cib, one)}
    asked = [(match[1], source.at(number)) for source, number, line in numbered_lines(config.service_files)
             if line.lstrip()[:1] not in ("#", ";") and (match := _AWAY.match(line)) and match[1] in own]
    if len({address for address, _ in asked}) == 1 and behind and all(one.top_level_id in moves for one in behind):
        yield diagnostic_at(*(place for _, place in asked),
                 message=f"{asked[0][0]} is one node's own address, and {behind[0].id} moves with the proxy: after a "
                      "failover nobody answers there; 127.0.0.1 is wherever it runs")


@cib_rule("proxied-to-nobody", "nginx: proxy_pass; Apache HTTP Server: ProxyPass", SHOWN_BY_KILL)
def to_nobody(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A proxy that asks at a port where nobody listens, beside a service that nobody asks."""
    asked: dict[int, str] = {}
    listens: dict[int, tuple[str, str]] = {}
    for source, number, line in numbered_lines(config.service_files):
        text = "" if line.lstrip()[:1] in ("#", ";") else line
        if match := _ASKS.match(text):
            asked.setdefault(int(match[1]), source.at(number))
            continue
        for port in _LISTENS.findall(text):
            listens.setdefault(int(port), (source.at(number), source.name))
    behind = _behind(config)
    lost = {port: place for port, place in asked.items() if port not in listens}
    if len(lost) != 1 or len(behind) != 1:
        return  # which of them is meant, nobody knows
    (port, place), = lost.items()
    name = behind[0].type.removesuffix(".service")
    asks = {source_place.rpartition(":")[0] for source_place in asked.values()}
    there = {its: at_ for its, (at_, file) in listens.items() if its not in asked and file not in asks
             and re.search(re.escape(re.sub(r"[\d.]+$", "", name)), file + "".join(
                 one.path_on_node or "" for one in config.service_files if one.name == file))}
    usual = _USUAL.get(name, port)
    if there:
        yield diagnostic_at(place, *there.values(), message=f"nobody listens on port {port}: {behind[0].id} does on "
                                              f"{' '.join(map(str, there))}")
    elif usual != port and usual not in asked:
        yield diagnostic_at(place, is_note=True, message=f"port {port}: {name} listens on {usual} if its own file says nothing else")


@rule("proxied-to-unknown", "nginx: upstream, proxy_pass: host not found in upstream", SHOWN_BY_POWER_LOSS)
def to_unknown(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A name a letter away from the group of servers that is meant: nginx does not start."""
    known = {match[1] for _, _, line in numbered_lines(config.service_files) if (match := re.match(r"\s*upstream\s+([\w.-]+)", line))}
    for source, number, line in numbered_lines(config.service_files if known else ()):
        match = re.search(r"\b(?:proxy|fastcgi|uwsgi|grpc)_pass\s+(?:\w+://)?([\w.-]+)", line.partition("#")[0])
        near = intended_name(match[1], known) if match else ""
        if near:
            yield diagnostic_at(source.at(number), message=f"there is no upstream {match[1]}, but {near}: nginx does not start")
