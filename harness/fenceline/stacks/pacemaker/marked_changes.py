"""Changes of somebody else's CIB that carry a mark, so that only they are undone.

The mark is an id that no other scenario uses. Each undo command selects its element with an XPath that needs the mark,
and the CIB manager evaluates that atomically. The mark is removed last, after which all copies of a script do nothing.
"""

from __future__ import annotations

import re
import shlex
from dataclasses import dataclass
from xml.etree import ElementTree as ET

from fenceline.core.errors import UnreadableOutput

_NO_MATCH = 105  # CRM_EX_NOSUCH
#: The status section is not saved on disk, so this matches only after the node has got the DC's CIB.
_HAS_JOINED = "/cib[@have-quorum='1']/status/node_state[@join='member']"


def _path(tag: str, identifier: str) -> str:
    if not re.fullmatch(r"[\w.:-]+", identifier):
        raise UnreadableOutput(f"the CIB has the invalid id {identifier[:80]!r}")
    return f"//{tag}[@id='{identifier}']"


def _modify(path: str, element: ET.Element) -> str:
    return shlex.join(["cibadmin", "--modify", "--xpath", path, "--xml-text", ET.tostring(element, "unicode")])


def _delete(path: str) -> str:
    return shlex.join(["cibadmin", "--delete", "--xpath", path])


def _where_matching(*commands: str) -> str:
    return "\n".join(f"{command} || [ $? = {_NO_MATCH} ] || exit 1" for command in commands)


def once_joined(script: str, mark: str) -> str:
    """Return ``script`` for a node that may just have booted. It fails as long as the node has not joined with quorum.

    Such a node may have an outdated CIB with ``mark``. A change would raise its epoch, and might make it the newest.
    """
    return (
        f'cib=$(cibadmin --query) || exit 1\ncase "$cib" in *{mark}*) ;; *) exit 0 ;; esac\n'
        f"cibadmin --query --xpath {shlex.quote(_HAS_JOINED)} >/dev/null || exit 1\n{script}"
    )


@dataclass(frozen=True, slots=True)
class MarkedOption:
    """Sets ``name`` to ``value`` in a ``set_tag`` of ``owner``, and adds the option ``mark`` next to it.

    ``owner`` is crm_config, a node or a resource, as it was before. Invalid ids in it raise ``UnreadableOutput``.
    """

    mark: str
    owner: ET.Element
    set_tag: str
    name: str
    value: str

    @property
    def previous(self) -> dict[str, str]:
        """The attributes of the option's nvpair before the change. Empty if there was none."""
        pair = self.owner.find(f"{self.set_tag}/nvpair[@name='{self.name}']")
        return {} if pair is None else dict(pair.attrib)

    @property
    def _pair_id(self) -> str:
        return self.previous.get("id", f"{self.mark}-value")

    @property
    def _set_id(self) -> str:
        sets = self.owner.findall(f"{self.set_tag}/nvpair[@name='{self.name}']/..")
        sets += [each for each in self.owner.iterfind(f"{self.set_tag}[@id]") if each.find("rule") is None]
        return sets[0].get("id", "") if sets else f"{self.mark}-set"

    def apply_script(self) -> str:
        """Return the command that makes the change, in one update."""
        tag, identifier = self.owner.tag, self.owner.get("id")
        update = ET.Element(tag, {"id": identifier} if identifier else {})
        options = ET.SubElement(update, self.set_tag, id=self._set_id)
        ET.SubElement(options, "nvpair", id=self._pair_id, name=self.name, value=self.value)
        ET.SubElement(options, "nvpair", id=self.mark, name=self.mark, value=self.name)
        return _modify("/cib/configuration" + (_path(tag, identifier) if identifier else f"/{tag}"), update)

    def undo_script(self) -> str:
        """Return the script that restores the option, if it still has the mark and the value."""
        mark = _path("nvpair", self.mark)
        pair = f"{mark}/..{_path('nvpair', self._pair_id)}[@value='{self.value}']"
        return _where_matching(
            _modify(pair, ET.Element("nvpair", {"value": ""} | self.previous)) if self.previous else _delete(pair),
            _delete(mark),
            _delete(_path(self.set_tag, f"{self.mark}-set") + "[not(*)]"),
        )


def add_location_script(mark: str, resource: str, member: str, score: str, is_promoted: bool) -> str:
    """Return the script that adds or replaces the location constraint ``mark``.

    ``crm_resource --move`` would also remove the administrator's ban from ``member``.
    """
    commands = []
    for role in ({"role": "Promoted"}, {"role": "Master"}) if is_promoted else ({},):  # Master: schemas before 3.7
        update = ET.Element("constraints")
        ET.SubElement(update, "rsc_location", role, id=mark, rsc=resource, node=member, score=score)
        commands.append(_modify("/cib/configuration/constraints", update))
    return " || ".join(commands)


def remove_location_script(mark: str) -> str:
    """Return the script that removes the location constraint ``mark``, if it is there."""
    return _where_matching(_delete(_path("rsc_location", mark)))
