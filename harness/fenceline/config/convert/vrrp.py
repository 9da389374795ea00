"""What a vrrp_instance means, whichever director has it: how it begins, whether it preempts, whose adverts it takes;
see keepalived.conf(5) and keepalived's own vrrp.c."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from fenceline.config.formats.blocks import Directive

OWNER = 255  # the priority of who owns the address: nothing lowers it
#: What keepalived takes where a director does not say it.
_USUAL = {"advert_int": "1"}


def priority_of(instance: Directive) -> int:
    """As keepalived takes it: a MASTER without one owns the address."""
    told, state = instance.last("priority"), instance.last("state")
    if told is None:
        return OWNER if state is not None and state.value == "MASTER" else 100
    return int(told.value) if told.value.isdigit() and 1 <= int(told.value) <= OWNER else 100


@dataclass(frozen=True, slots=True)
class VrrpInstance:
    """The vrrp_instance ``block`` of a director, whose whole file is ``root``."""

    root: Directive
    block: Directive

    def word(self, name: str, otherwise: str = "") -> str:
        """The last value of ``name``."""
        told = self.block.last(name)
        return told.value if told is not None else otherwise

    @property
    def is_strict(self) -> bool:
        """Whether the protocol is kept to the letter."""
        own = self.block.last("strict_mode")
        if own is not None:
            return own.value.lower() not in ("off", "false", "no")
        return any(True for _ in self._global("vrrp_strict"))

    @property
    def priority(self) -> int:
        """See ``priority_of``."""
        return priority_of(self.block)

    @property
    def is_master(self) -> bool:
        """Whether it begins as MASTER: who does not say it does where it owns the address."""
        return self.priority == OWNER if self.is_strict or not self.word("state") else self.word("state") == "MASTER"

    @property
    def nopreempt(self) -> Directive | None:
        """What says so, where no preempt follows."""
        last = self.block.last("nopreempt", "preempt")
        return last if last is not None and last.name == "nopreempt" else None

    @property
    def waits(self) -> Directive | None:
        """Its nopreempt, where that has its effect."""
        return None if self.is_master or self.priority == OWNER else self.nopreempt

    @property
    def is_6(self) -> bool:
        """Whether its addresses are IPv6."""
        return any(":" in address.name for address in self.block.inside("virtual_ipaddress"))

    @property
    def version(self) -> str:
        """Of VRRP."""
        told = [one.value for one in self._global("vrrp_version")]
        return self.word("version") or (told[-1] if told and not self.is_6 else "3" if self.is_6 else "2")

    @property
    def version_line(self) -> Directive:
        """What says the version."""
        return self.block.last("version") or next(self._global("vrrp_version"), self.block)

    def _global(self, word: str) -> Iterator[Directive]:
        return (told for block in self.root.all("global_defs") for told in block.all(word))


def deaf(first: VrrpInstance, other: VrrpInstance) -> Iterator[tuple[tuple[Directive, Directive], str]]:
    """((the line of ``other``, that of ``first``), why the two do not take each other's adverts)."""
    if first.version != other.version:
        yield (other.version_line, first.version_line), f"VRRP {other.version} here and {first.version} there"
        return
    both_3 = first.version == "3"
    for word in ("virtual_router_id",) if both_3 else ("virtual_router_id", "advert_int"):  # version 3 learns it
        here, there = (one.word(word, _USUAL.get(word, "missing")) for one in (other, first))
        if _number(here) != _number(there):
            yield (other.block.last(word) or other.block, first.block.last(word) or first.block), \
                f"{word} is {here} here and {there} there"
    if not (first.is_strict or other.is_strict or both_3):  # those have none
        for word in ("auth_type", "auth_pass"):
            one, two = (next((inner.last(word) for inner in each.block.all("authentication")), None)
                        for each in (first, other))
            # no more than eight characters of a password count
            if (one.value[:8] if one else "") != (two.value[:8] if two else ""):
                yield (two or other.block, one or first.block), f"not the same {word}"
                break
    peers = [any(True for _ in one.block.inside("unicast_peer")) for one in (first, other)]
    if peers[0] != peers[1]:
        yield (other.block.last("unicast_peer") or other.block, first.block.last("unicast_peer") or first.block), \
            "one sends to its peers, the other to the group"


def _number(text: str) -> float | str:
    """``text`` as a number, if it is one: 1.0 is 1."""
    try:
        return float(text)
    except ValueError:
        return text
