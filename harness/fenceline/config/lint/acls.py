"""Who may do what with the cluster: users and roles, as a CIB, crm's text or commands of pcs name them."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.source.cib_view import Cib
from fenceline.config.lint.diagnostic import Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.formats.cib.builder import logical_lines

_NOTHING = "no scenario: nobody asks as another user"
_ROLE = re.compile(r"(?:^role|\bacl\s+role\s+create)\s+(?:id=)?([\w.-]+)")
#: Who has which roles; those of crm's old ``user`` are told by ``role:``.
_TARGET = re.compile(r"(?:^acl_target|^acl_group|\bacl\s+(?:user|group)\s+create)\s+([\w.-]+)((?:\s+[\w.-]+)*)")
_USER = re.compile(r"^user\s+([\w.-]+)((?:\s+role:[\w.-]+)+)")


def _told(cib: Cib) -> tuple[dict[str, str], list[tuple[str, str, str]]]:
    """({role: where it is made}, [(user, a role of his, the place)])"""
    made = {one.get("id"): cib.at(one) for block in cib.as_written.all("acls") for one in block.all("acl_role")}
    used = [(one.get("id"), role.get("id"), cib.at(role)) for block in cib.as_written.all("acls")
            for one in block.all("acl_target", "acl_group") for role in one.all("role")]
    for number, line in logical_lines(cib.source) if not made and cib.source.text.lstrip()[:1] != "<" else ():
        made |= dict.fromkeys(_ROLE.findall(line), cib.source.at(number))
        used += [(name, role.removeprefix("role:"), cib.source.at(number)) for pattern in (_TARGET, _USER)
                 for name, roles in pattern.findall(line) for role in roles.split()]
    return made, used


@cib_rule("role-unknown", "Pacemaker Explained, Access Control Lists: acl_role, acl_target, enable-acl", _NOTHING)
def unknown(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A user whose role there is not: he may do nothing, or the CIB is refused. Or rights that nobody looks at."""
    made, used = _told(config.cib)
    for name, role, place in used:
        if role not in made:
            there = f" (but {', '.join(made)})" if made else ""
            yield diagnostic_at(place, message=f"{name}: there is no role {role}{there}: Pacemaker refuses the configuration")
    if made and used and not config.cib.is_on("enable-acl", "acl enable" in config.cib.source.text):
        told = config.option("enable-acl")
        yield diagnostic_at(told.location if told else next(iter(made.values())), is_note=told is None,
                 message="enable-acl is not on: nobody looks at the roles: each user of the group haclient may do all")
