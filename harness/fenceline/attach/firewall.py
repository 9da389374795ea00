"""Rules that drop packets on a node, as shell scripts for nftables and for iptables. They never drop SSH."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Literal

_VRRP = "112"  # the IP protocol (RFC 9568)


@dataclass(frozen=True, slots=True)
class Rule:
    """Drops ``percent`` % of the packets that match every field that is set.

    Attributes:
        device: The interface, or "" for all but the loopback.
        protocol: tcp, udp or an IP protocol number.
        ports: A port, or FIRST-LAST. It is the source port if ``by_source_port`` is true.
        local: The node's own address in the packet. ``peer`` is the other one.
        longer_than: A length in bytes that the IP packet must exceed.
        rejects: Notify the sender.
    """

    direction: Literal["in", "out"]
    device: str = ""
    protocol: str = ""
    ports: str = ""
    by_source_port: bool = False
    local: str = ""
    peer: str = ""
    longer_than: int = 0
    percent: float = 100.0
    rejects: bool = False

    def narrowed(self, selector: str) -> list[Rule]:
        """Return the rules for the part of its traffic that ``selector`` names: udp/5405, vrrp or an address."""
        protocol, _, ports = selector.partition("/")
        if ports:
            return [replace(self, protocol=protocol, ports=ports, by_source_port=side) for side in (False, True)]
        return [replace(self, protocol=_VRRP) if selector == "vrrp" else replace(self, local=selector)]

    @property
    def addresses(self) -> list[tuple[str, str]]:
        """("s" for source or "d" for destination, address) for each address that is set."""
        sides = "ds" if self.direction == "in" else "sd"
        return [(side, address) for side, address in zip(sides, (self.local, self.peer), strict=True) if address]


class Nftables:
    """The rule set ``name``, as a table of its own. A drop in any table is final, whatever firewalld accepts."""

    #: Succeeds if the tool and the kernel support the rules. It changes nothing.
    check_script = "nft --check 'table inet fenceline { chain input { type filter hook input priority 0; counter; }; }'"

    def __init__(self, name: str) -> None:
        self._table = f"inet {name}"
        self.remove_script = f"nft 'add table {self._table}; delete table {self._table}'"
        self.list_script = f"nft list table {self._table}"

    def add_script(self, rules: Sequence[Rule], ssh_port: int) -> str:
        """Return the script that adds all ``rules`` at once."""
        lines = [f"table {self._table} {{"]
        for direction, hook, side in (("in", "input", "dport"), ("out", "output", "sport")):
            lines += [f"chain {hook} {{", f"type filter hook {hook} priority -10;", f"tcp {side} {ssh_port} accept"]
            lines += [*(" ".join(self._terms(rule)) for rule in rules if rule.direction == direction), "}"]
        return "\n".join(["nft -f - <<'END'", *lines, "}", "END"])

    def _terms(self, rule: Rule) -> Iterator[str]:
        yield f"{rule.direction[0]}ifname " + (f'"{rule.device}"' if rule.device else '!= "lo"')
        yield from (f"ip{'6' * (':' in address)} {side}addr {address}" for side, address in rule.addresses)
        if rule.ports:
            yield f"{rule.protocol} {'sport' if rule.by_source_port else 'dport'} {rule.ports}"
        elif rule.protocol:
            yield f"meta l4proto {rule.protocol}"
        if rule.longer_than:
            yield f"meta length > {rule.longer_than}"
        if rule.percent < 100:
            yield f"numgen random mod 10000 < {round(100 * rule.percent)}"
        yield f"counter {'reject' if rule.rejects else 'drop'}"

    @staticmethod
    def dropped(listing: str) -> int:
        """Return the number of dropped packets in the output of ``list_script``."""
        return sum(map(int, re.findall(r"counter packets (\d{1,18})", listing)))


class Iptables:
    """The rule set ``name``, as two chains at the top of INPUT and OUTPUT. IPv6 is filtered if the node has it."""

    check_script = "iptables -w -S"

    def __init__(self, name: str) -> None:
        self._chains = {"in": ("INPUT", f"{name}_in"), "out": ("OUTPUT", f"{name}_out")}
        removals = [
            f"$tool -D {hook} -j {chain}; $tool -F {chain}; $tool -X {chain}" for hook, chain in self._chains.values()
        ]
        self.remove_script = self._for_both(f"{{ {'; '.join(removals)}; }} 2>/dev/null") + (
            f'; rules=$(ip6tables -w -S 2>/dev/null; iptables -w -S) && ! echo "$rules" | grep -q {name}'
        )
        self.list_script = self._for_both(
            "; ".join(f"$tool -nvxL {chain} 2>/dev/null" for _, chain in self._chains.values()) + "; true"
        )

    @staticmethod
    def _for_both(commands: str) -> str:
        return f"for tool in 'iptables -w' 'ip6tables -w'; do {commands}; done"

    def add_script(self, rules: Sequence[Rule], ssh_port: int) -> str:
        """Return the script that adds all ``rules``. It needs ``set -e``."""
        return (
            f"{self._restore('iptables', rules, ssh_port)}\n"
            f"[ ! -s /proc/net/if_inet6 ] || ! ip6tables -w -S >/dev/null 2>&1 || "
            f"{self._restore('ip6tables', rules, ssh_port)}"
        )

    def _restore(self, tool: str, rules: Sequence[Rule], ssh_port: int) -> str:
        lines = ["*filter"]
        for direction, (hook, chain) in self._chains.items():
            side = "dport" if direction == "in" else "sport"
            lines += [f"-N {chain}", f"-A {chain} -p tcp --{side} {ssh_port} -j RETURN"]
            lines += [
                f"-A {chain} {' '.join(self._terms(rule))}"
                for rule in rules
                if rule.direction == direction
                if all((":" in address) == (tool == "ip6tables") for _, address in rule.addresses)
            ]
            lines.append(f"-I {hook} -j {chain}")
        return "\n".join([f"{tool}-restore --noflush <<'END'", *lines, "COMMIT", "END"])

    def _terms(self, rule: Rule) -> Iterator[str]:
        yield f"-{rule.direction[0]} {rule.device}" if rule.device else f"! -{rule.direction[0]} lo"
        yield from (f"-{side} {address}" for side, address in rule.addresses)
        if rule.protocol:
            yield f"-p {rule.protocol}"
        if rule.ports:
            yield f"--{'sport' if rule.by_source_port else 'dport'} {rule.ports.replace('-', ':')}"
        if rule.longer_than:
            yield f"-m length --length {rule.longer_than + 1}:65535"
        if rule.percent < 100:
            yield f"-m statistic --mode random --probability {rule.percent / 100:g}"
        yield f"-j {'REJECT' if rule.rejects else 'DROP'}"

    @staticmethod
    def dropped(listing: str) -> int:
        """Return the number of dropped packets in the output of ``list_script``."""
        return sum(map(int, re.findall(r"^\s*(\d{1,18})\s+\d+\s+(?:DROP|REJECT)\b", listing, re.MULTILINE)))


def is_in_effect(listing: str) -> bool:
    """Return whether the output of a ``list_script`` shows rules that packets still pass through."""
    return bool(re.search(r"\b(drop|reject)\b", listing, re.IGNORECASE)) and "(0 references)" not in listing


FIREWALLS: dict[str, type[Nftables | Iptables]] = {"nftables": Nftables, "iptables": Iptables}
