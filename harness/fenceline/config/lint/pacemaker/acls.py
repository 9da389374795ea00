"""Rules for Pacemaker's access control lists, as defined in a CIB, crm text or pcs commands."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.builder import logical_lines
from fenceline.config.formats.cib.view import Cib
from fenceline.config.lint.diagnostic import Diagnostic, cib_rule, diagnostic_at
from fenceline.config.source.source_config import CibConfig

_NO_SCENARIO = "no scenario: all scenarios manage the cluster as root"
_ROLE = re.compile(r"(?:^role|\bacl\s+role\s+create)\s+(?:id=)?([\w.-]+)")
#: Role assignments. The old crm statement ``user`` prefixes each role with ``role:``.
_TARGET = re.compile(r"(?:^acl_target|^acl_group|\bacl\s+(?:user|group)\s+create)\s+([\w.-]+)((?:\s+[\w.-]+)*)")
_USER = re.compile(r"^user\s+([\w.-]+)((?:\s+role:[\w.-]+)+)")


def _roles_and_assignments(cib: Cib) -> tuple[dict[str, str], list[tuple[str, str, str]]]:
    """Return ``{role: location of its definition}`` and a list of ``(user, role, location)``."""
    defined = {role.get("id"): cib.at(role) for block in cib.as_written.all("acls") for role in block.all("acl_role")}
    assignments = [
        (target.get("id"), role.get("id"), cib.at(role))
        for block in cib.as_written.all("acls")
        for target in block.all("acl_target", "acl_group")
        for role in target.all("role")
    ]
    is_script = cib.source.text.lstrip()[:1] != "<"
    for number, line in logical_lines(cib.source) if is_script and not defined else ():
        defined |= dict.fromkeys(_ROLE.findall(line), cib.source.at(number))
        assignments += [
            (name, role.removeprefix("role:"), cib.source.at(number))
            for pattern in (_TARGET, _USER)
            for name, roles in pattern.findall(line)
            for role in roles.split()
        ]
    return defined, assignments


@cib_rule(
    "acl-role-undefined-or-ignored",
    "Pacemaker Explained, Access Control Lists: acl_role, acl_target, enable-acl",
    _NO_SCENARIO,
)
def check_acl_roles(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A user has an undefined ACL role, or roles are defined while enable-acl is off."""
    defined, assignments = _roles_and_assignments(config.cib)
    for name, role, location in assignments:
        if role not in defined:
            alternatives = f" (defined: {', '.join(defined)})" if defined else ""
            yield diagnostic_at(
                location,
                message=f"{name}: the role {role} is not defined{alternatives}: Pacemaker rejects the configuration",
            )
    if defined and assignments and not config.cib.is_on("enable-acl", "acl enable" in config.cib.source.text):
        option = config.option("enable-acl")
        yield diagnostic_at(
            option.location if option else next(iter(defined.values())),
            is_note=option is None,
            message="enable-acl is not on: the roles are ignored, and every user in the group haclient has full access",
        )
