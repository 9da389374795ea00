"""Addresses that must be the service's own: what agents are told, and what the services' own files listen on."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator

from fenceline.config.source.agent_catalog import ADDRESS_AGENTS, STORAGE_AGENTS, WEB_SERVER
from fenceline.config.source.cib_view import Cib, Primitive
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, SHOWN_BY_MOVE, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig, nodes_of
from fenceline.config.formats.cib.values import INFINITY, score_or_zero
from fenceline.config.convert.keepalived import MOVES
from fenceline.config.lint.needs import HELPER_AGENTS

#: Parameters that name a floating address beside the resource that brings it.
_TOLD = {"nfsnotify": "source_host", "nfsserver": "nfs_ip", "portblock": "ip", "IPsrcaddr": "ipaddress",
         "iSCSITarget": "portals", "pgsql": "master_ip", "SendArp": "ip", "ldirectord": "", "nvmet-port": "addr",
         "Route": "source", "named": "monitor_ip"}
#: Of these the node itself may be asked.
_FROM_ITSELF = ("named",)
_ADDRESS = re.compile(r"(?<![\w.])\d{1,3}(?:\.\d{1,3}){3}(?![\w.]*\d)")
#: Where daemons' own files say on which address they listen.
_LISTENS = re.compile(r"^\s*(?:bind[-_]address|listen[-_]address(?:es)?|listen_addresses|listen(?:-on)?|"
                      r"bind(?:ip|addr)?|https?_port|network\.host|accept|slapd_services|inet_interfaces|"
                      r"<VirtualHost)\b\s*[=:]?(.*)$", re.IGNORECASE)
#: And where they say by which one they go out, or are to be found.
_SAYS = re.compile(r"^\s*(?:pasv_address|MasqueradeAddress|smtp_bind_address|tcp_outgoing_address|extern(?:ip|addr)|"
                   r"external_(?:media|signaling)_address|proxy_bind|SourceIP|advertised\.host\.name)\b\s*[=:]?(.*)$",
                   re.IGNORECASE)
#: Oracle's listener.ora.
_ORACLE = re.compile(r"\s*\(\s*ADDRESS\s*=.*\(\s*HOST\s*=\s*([\w.]+)")
_FOR_ITSELF = re.compile(r"\s*(?:(?:bind[-_]address|listen_addresses)\s*=\s*(?:(['\"]?)(?:127\.0\.0\.1|localhost)\1|'')"
                         r"|skip[-_]networking(?:\s*=\s*(?:1|on))?|inet_interfaces\s*=\s*(?:loopback-only|localhost))"
                         r"\s*(#.*)?$", re.IGNORECASE)
#: The same of name servers, Redis and MongoDB, and all lines of theirs that say it.
_LISTENS_ALONE = re.compile(r"\s*(interface:|bind|bindIp:|listen-on)\s+(\{\s*)?"
                            r"(-?(127\.0\.0\.1|::1|localhost)[\s;}]*)+(#.*)?$")
_LISTENS_SO = re.compile(r"\s*(?:interface:|bind|bindIp:|listen-on)\s")
#: The same of Apache and nginx; HAProxy's word is followed by a name, PHP's by an equals sign.
_WEB_LISTENS = re.compile(r"\s*listen\s+(\S+:)?\d+\b", re.IGNORECASE)
_WEB_ALONE = re.compile(r"\s*listen\s+(127\.\d+\.\d+\.\d+|localhost|\[::1\]):\d+\b", re.IGNORECASE)
#: {the word of a database's file: its agents and units}
DATABASES = {"mysql": re.compile(r"mysqld?(@.*)?|mariadb(@.*)?|galera", re.IGNORECASE),
             "pgsql": re.compile(r"pgsql|postgres(ql)?.*", re.IGNORECASE), "postfix": re.compile(r"postfix(@.*)?")}


def floating(cib: Cib) -> dict[str, list[Primitive]]:
    """{address: the resources that bring it}."""
    found: dict[str, list[Primitive]] = {}
    for one in cib.resources:
        if one.type in ("IPaddr2", "IPaddr", "IPv6addr"):
            address = (one.value("ip") or one.value("ipv6addr")).partition("/")[0]
            found.setdefault(address, []).append(one)
    return found


def beside(cib: Cib, one: Primitive) -> set[str]:
    """The units that are always where ``one`` is, itself among them."""
    ties: dict[str, set[str]] = {}
    for told in cib.constraints("rsc_colocation"):
        if score_or_zero(told.get("score", "INFINITY")) >= INFINITY:
            for mine, its in cib.dependencies(told):
                ties.setdefault(mine, set()).add(its)
                ties.setdefault(its, set()).add(mine)
    rest = [one.top_level_id]
    for name in rest:  # grows as it goes
        rest += sorted(ties.get(name, set()) - set(rest))
    return set(rest)


@cib_rule("address-of-another", "ocf_heartbeat_nfsserver(7), nfsnotify, portblock, iSCSITarget: the floating address",
          SHOWN_BY_POWER_LOSS)
def another(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An agent that is told an address which is not there, where it runs."""
    cib = config.cib
    there = floating(cib)
    for one in cib.resources if there else ():
        word = _TOLD.get(one.type, "")
        near = beside(cib, one)
        mine = [address for address, parts in there.items() if any(part.top_level_id in near for part in parts)]
        for address in _ADDRESS.findall(one.value(word)) if word and mine else ():
            if address not in (*mine, "0.0.0.0") and not (one.type in _FROM_ITSELF and address.startswith("127.")):
                yield diagnostic_at(one.parameters[word][1], message=f"{one.id}: {word}={address} is not the address that moves with "
                                                       f"it ({', '.join(mine)}): clients don't get its answers there")


def floating_anywhere(config: SourceConfig) -> set[str]:
    """All addresses that the cluster moves, whatever it is."""
    found = set(floating(config.cib)) if config.cib else set()
    for one in config.keepalived:
        for instance in one.root.all("vrrp_instance"):
            found |= {address.name.split("/")[0] for address in instance.inside(*MOVES)}
    # what follows it is its card and its broadcast address
    found |= {address for one in config.haresources for _, words in one.lines for word in words
              for address in _ADDRESS.findall(word)[:1] if "Filesystem" not in word}
    if config.cluster_conf is not None:
        found |= {one.get("address").partition("/")[0] for one in config.cluster_conf[1].walk() if one.tag == "ip"}
    return found - {""}


def listens_on(line: str) -> list[str]:
    """The addresses on which a line of a daemon's own file says that it listens."""
    match = _LISTENS.match(line) or re.match(r"\s*interfaces\s*=(.*)", line)
    return _ADDRESS.findall(match[1]) if match else []


def own_addresses(config: SourceConfig) -> set[str]:
    """Those that nodes have for themselves, as far as a file says it."""
    found = {part.value for node in (nodes_of(config.corosync) if config.corosync else ())
             for part in node.body or () if part.name.startswith("ring")}
    found |= {told.value for one in config.keepalived for block in one.root.all("vrrp_instance")
              for told in block.all("unicast_src_ip", "mcast_src_ip")}
    return found | {words[1] for one in config.ha_cf for _, words in one.all("ucast") if len(words) > 1}


def network(address: str) -> str:
    """The network of /24 that ``address`` is in; "" where it is none."""
    try:
        return str(ipaddress.IPv4Network(f"{address}/24", strict=False))
    except ValueError:
        return ""


def ipv4_network(text: str) -> ipaddress.IPv4Network | None:
    """The network that ``text`` (``10.1.4.7/24``, ``10.1.4.0/24``) is of; None where it is none."""
    try:
        return ipaddress.IPv4Network(text, strict=False)
    except ValueError:
        return None


@rule("listens-elsewhere", "the daemon's own manual: bind-address, listen_addresses, listen", SHOWN_BY_POWER_LOSS)
def elsewhere(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A service that moves, and listens on an address that does not."""
    there, own = floating_anywhere(config), own_addresses(config)
    networks = {network(one) for one in there}
    types = {one.type.partition("@")[0] for one in config.cib.resources} if config.cib else set()
    for one in config.service_files if there else ():
        text = one.source.text
        # a daemon that each node has for itself may go out by the node's own address
        moves = config.cib is None or any(type_ in (one.path_on_node or one.name) for type_ in types)
        is_proxy = re.search(r"^(backend|listen|frontend)\s", text, re.MULTILINE) is not None
        for number, line in enumerate(text.splitlines(), 1):
            said = line.partition("#")[0]
            match = _LISTENS.match(said) or (moves and _SAYS.match(said)) or _ORACLE.match(line)
            told = _ADDRESS.findall(match[1]) if match else []
            strange = [address for address in told if address not in there and not address.startswith(("127.", "0."))
                       and (address in own or network(address) in networks)]
            # two digits that were exchanged
            strange = strange or [address for address in told if "0.0.0" not in address and address not in there
                                  and any(sorted(address) == sorted(one) for one in there)]
            if strange and not there & set(told) and not (is_proxy and strange[0] in own) and not (
                    "localhost" in line and strange[0] in own):
                whose = "a node's own address" if strange[0] in own else "an address that nothing brings"
                yield diagnostic_at(one.source.at(number),
                         message=f"it {'is told' if _SAYS.match(line) else 'listens on'} {strange[0]}, {whose}: after a "
                              f"failover it does not start, or nobody reaches it at {', '.join(sorted(there))}")


@cib_rule("listens-too-early", "Pacemaker Explained, groups: started in the order in which they stand; ip(7): "
          "ip_nonlocal_bind", SHOWN_BY_POWER_LOSS)
def too_early(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A daemon that listens on an address which comes later in its group."""
    cib = config.cib
    there = floating(cib)
    if any("ip_nonlocal_bind" in one.source.text for one in config.files):
        return
    for source, number, line in numbered_lines(config.service_files):
        match = _LISTENS.match(line.partition("#")[0])
        for address in _ADDRESS.findall(match[1]) if match else ():
            for bring in there.get(address, ()):
                names = [one.id for one in cib.primitives_in[bring.top_level_id]]
                early = next((one for one in cib.primitives_in[bring.top_level_id][:names.index(bring.id)] if re.search(
                    rf"(?<![a-z]){re.escape(one.type.partition('@')[0])}(?![a-z])", source.name)), None)
                if early is not None and bring.parents:
                    yield diagnostic_at(early.location, bring.location, source.at(number),
                             message=f"{early.id} listens on {address}, which {bring.id} brings later: it does not start")


@rule("listens-for-itself", "the database's manual: bind-address, listen_addresses", SHOWN_BY_MOVE)
def for_itself(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A database that only its own node can ask, with an address for others."""
    cib = config.cib
    # a proxy on the same node asks for all
    is_asked = cib is None and floating_anywhere(config) and not any(
        re.search(r"^\s*(backend|listen|upstream)\s", one.source.text, re.MULTILINE) for one in config.service_files)
    for source, number, line in numbered_lines(config.service_files):
        match, said = _FOR_ITSELF.match(line), " ".join(line.partition("#")[0].split())
        if match and is_asked:
            yield diagnostic_at(source.at(number), message=f"{said}: nobody reaches it at the address that moves")
        kind = DATABASES["pgsql" if "listen_addresses" in line else "postfix" if "inet_" in line else "mysql"]
        for part in cib.resources if match and cib else ():
            near = beside(cib, part)
            others = [other for other in cib.resources if other.top_level_id in near and other is not part]
            if kind.fullmatch(part.type.removesuffix(".service")) and any(
                    other.type in ADDRESS_AGENTS for other in others) and all(
                    other.type in (*HELPER_AGENTS, *STORAGE_AGENTS, "dovecot") for other in others):
                yield diagnostic_at(source.at(number), message=f"{said}: nobody reaches {part.id} at the address that "
                                                 "moves with it")


@rule("serves-its-own-node", "the daemon's own manual: interface, bind, listen-on", SHOWN_BY_MOVE)
def own_node(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The one daemon that an address is for, and it listens to its node alone. Beside others it may be for these."""
    daemons = {one.basename for one in config.service_files if not one.source.text.startswith("#!")}
    there = sorted(floating_anywhere(config))
    if config.cib is None and len(daemons) == 1 and there:
        told = [(source.at(number), line) for source, number, line in numbered_lines(config.service_files) if _LISTENS_SO.match(line)]
        if told and all(_LISTENS_ALONE.match(line) for _, line in told):
            yield diagnostic_at(*(place for place, _ in told), message="it listens to its own node alone: nobody reaches it at "
                                                         f"{', '.join(there)}")
    for one in config.cib.resources if config.cib else ():
        near = [other for other in config.cib.resources if other is not one and other.top_level_id in beside(
            config.cib, one)] if WEB_SERVER.match(one.type) and one.type != "haproxy" else []
        told = [(source.at(number), line) for source, number, line in numbered_lines(config.service_files) if _WEB_LISTENS.match(line)]
        if any(other.type in ADDRESS_AGENTS for other in near) and told and all(
                other.type in (*HELPER_AGENTS, *STORAGE_AGENTS) for other in near) and all(
                    _WEB_ALONE.match(line) for _, line in told):
            yield diagnostic_at(*(place for place, _ in told), message=f"{one.id} listens to its own node alone: nobody reaches "
                                                         "it at the address that moves with it")
