"""The effective settings of a ``vrrp_instance``; see keepalived.conf(5) and keepalived's vrrp.c."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from fenceline.config.formats.blocks import Directive
from fenceline.model import booleans

OWNER_PRIORITY = 255  # the priority of the address owner, which nothing lowers
#: keepalived's defaults.
_DEFAULTS = {"advert_int": "1"}
#: The blocks of an instance that list floating addresses.
ADDRESS_BLOCKS = ("virtual_ipaddress", "virtual_ipaddress_excluded")


def priority_of(instance: Directive) -> int:
    """Return the effective priority. A MASTER without a priority is the address owner."""
    directive, state = instance.last("priority"), instance.last("state")
    if directive is None:
        return OWNER_PRIORITY if state is not None and state.value == "MASTER" else 100
    return int(directive.value) if directive.value.isdecimal() and 1 <= int(directive.value) <= OWNER_PRIORITY else 100


@dataclass(frozen=True, slots=True)
class VrrpInstance:
    """The ``vrrp_instance`` ``block`` in the file ``root`` of one director (keepalived node)."""

    root: Directive
    block: Directive

    def option(self, name: str, default: str = "") -> str:
        """Return the last value of the option ``name``, or ``default``."""
        directive = self.block.last(name)
        return directive.value if directive is not None else default

    @property
    def is_strict(self) -> bool:
        """Whether strict compliance with the VRRP protocol is enabled."""
        strict_mode = self.block.last("strict_mode")
        if strict_mode is not None:
            return not booleans.KEEPALIVED.is_false(strict_mode.value)
        return any(True for _ in self._global("vrrp_strict"))

    @property
    def priority(self) -> int:
        """See ``priority_of``."""
        return priority_of(self.block)

    @property
    def is_master(self) -> bool:
        """Whether it starts as MASTER. Without a ``state``, or in strict mode, only the address owner does."""
        return (
            self.priority == OWNER_PRIORITY
            if self.is_strict or not self.option("state")
            else self.option("state") == "MASTER"
        )

    @property
    def nopreempt(self) -> Directive | None:
        """The ``nopreempt`` directive, unless a later ``preempt`` overrides it."""
        last = self.block.last("nopreempt", "preempt")
        return last if last is not None and last.name == "nopreempt" else None

    @property
    def effective_nopreempt(self) -> Directive | None:
        """The ``nopreempt`` directive, if it has an effect."""
        return None if self.is_master or self.priority == OWNER_PRIORITY else self.nopreempt

    @property
    def is_ipv6(self) -> bool:
        """Whether its addresses are IPv6."""
        return any(":" in address.name for address in self.block.inside("virtual_ipaddress"))

    @property
    def version(self) -> str:
        """The VRRP version, "2" or "3"."""
        global_versions = [directive.value for directive in self._global("vrrp_version")]
        ipv4_default = global_versions[-1] if global_versions else "2"
        return self.option("version") or ("3" if self.is_ipv6 else ipv4_default)

    @property
    def version_line(self) -> Directive:
        """The directive that sets the version, or else the instance's block."""
        return self.block.last("version") or next(self._global("vrrp_version"), self.block)

    def _global(self, key: str) -> Iterator[Directive]:
        return (directive for block in self.root.all("global_defs") for directive in block.all(key))


def advert_mismatches(first: VrrpInstance, other: VrrpInstance) -> Iterator[tuple[tuple[Directive, Directive], str]]:
    """Yield the differences that make two directors reject each other's adverts.

    Each item is ((the directive of ``other``, the directive of ``first``), description).
    """
    if first.version != other.version:
        yield (other.version_line, first.version_line), f"VRRP {other.version} here and {first.version} there"
        return
    is_version_3 = first.version == "3"
    # version 3 learns the interval
    for key in ("virtual_router_id",) if is_version_3 else ("virtual_router_id", "advert_int"):
        other_value, first_value = (instance.option(key, _DEFAULTS.get(key, "missing")) for instance in (other, first))
        if _number(other_value) != _number(first_value):
            yield (
                (other.block.last(key) or other.block, first.block.last(key) or first.block),
                f"{key} is {other_value} here and {first_value} there",
            )
    if not (first.is_strict or other.is_strict or is_version_3):  # these have no authentication
        for key in ("auth_type", "auth_pass"):
            first_auth, other_auth = (
                next((inner.last(key) for inner in instance.block.all("authentication")), None)
                for instance in (first, other)
            )
            # only the first eight characters of a password are used
            if (first_auth.value[:8] if first_auth else "") != (other_auth.value[:8] if other_auth else ""):
                yield (other_auth or other.block, first_auth or first.block), f"not the same {key}"
                break
    peers = [any(True for _ in instance.block.inside("unicast_peer")) for instance in (first, other)]
    if peers[0] != peers[1]:
        yield (
            (other.block.last("unicast_peer") or other.block, first.block.last("unicast_peer") or first.block),
            "one uses unicast, the other multicast",
        )


def _number(text: str) -> float | str:
    """``text`` as a number, if it is one: 1.0 is 1."""
    try:
        return float(text)
    except ValueError:
        return text
