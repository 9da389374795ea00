"""crm shell text read by crmsh and pcs commands read by pcs, offline: the CIB that they make of it, each element with
the line that it comes from, and what they refuse, in their words."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field

from fenceline.config.source.allow_lists import crm_objection, pcs_objection
from fenceline.config.source.tools import Tools, ToolsError
from fenceline.config.convert.crmscript import once, statements, with_members
from fenceline.config.convert.pcs import Call
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element, parse_xml
from fenceline.core.errors import FencelineError

_ERROR_PREFIX = re.compile(r"^ERROR: (\d+: )?")
_COLOUR = re.compile(r"\x1b\[[0-9;]*m")
#: What is so wherever the tools run without the cluster, and says nothing of the configuration.
_OFFLINE_NOISE = re.compile(r"got no meta-data|due to lack of quorum|is unclean|could not be read|Could not connect|"
                      r"not installed|Validation for node existence|can be unfenced|"
                      r"no STONITH resources|or disable STONITH|need STONITH|^\s*$|systemd|Cannot (access|get)|"
                      r"parameter \"devices\" not defined|"  # fence_sbd asks sysconfig of sbd
                      r"Warnings found during check|INFO:|apply to resources which override|Errors found during check")
_MAX_ATTEMPTS = 8
#: Properties that nothing reads any more, and for which today's schema refuses all of them.
_REMOVED_PROPERTY = re.compile(r"""\s(expected-quorum-votes=("[^"]*"|\S*)|cluster-infrastructure=("""
                   r""""[^"]*(openais|cman|heartbeat)[^"]*"|(openais|cman|heartbeat)(?=\s|$)))""")
_SECTIONS_WITH_OPTIONS = ("crm_config", "resources", "rsc_defaults", "op_defaults")

_CRM_SCRIPT = """\
cibadmin --empty >/tmp/cib.xml
crm -F configure load replace crm.txt </dev/null >refused 2>&1
echo $? >status
cp /tmp/cib.xml cib.xml
"""
_PCS_SCRIPT = """\
cibadmin --empty | sed "s|<nodes/>|<nodes>$(cat nodes)</nodes>|" >/tmp/cib.xml
python3 calls.py
cp /tmp/cib.xml cib.xml
"""
_PCS_DRIVER = '''\
"""Each call of pcs in a process of its own, forked from one that has it all imported."""
import json, os, sys, xml.etree.ElementTree as ET
from pcs import app
CIB = "/tmp/cib.xml"
def seen():
    return {(one.get("id"), one.get("value", one.get("score", ""))) for one in ET.parse(CIB).iter() if one.get("id")}
def call(words):
    child = os.fork()
    if not child:
        out = os.open("/tmp/said", os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
        os.dup2(out, 1)
        os.dup2(out, 2)
        try:
            app.main(["-f", CIB, *words])
            code = 0
        except SystemExit as end:
            code = end.code if isinstance(end.code, int) else 1
        except BaseException as error:
            print(repr(error))
            code = 1
        sys.stdout.flush()
        sys.stderr.flush()
        os._exit(code)
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), open("/tmp/said").read()
found, before = [], seen()
for words in json.load(open("calls.json")):
    code, said = call(words)
    if code and "--force" not in words:
        again, more = call([*words, "--force"])
        code, said = (again, more) if not again else (code, said)
    after = seen()
    found.append([code, said, sorted(after - before)])
    before = after
json.dump(found, open("told.json", "w"))
'''


@dataclass(slots=True)
class ToolReading:
    """``root``: the configuration that the tool made; ``refused``: [(place, what it said)]; ``against``: the same of
    what it made all the same; ``withheld``: the same of what the allow list kept from it."""

    root: Element
    refused: list[tuple[str, str]] = field(default_factory=list)
    warnings: list[tuple[str, str]] = field(default_factory=list)
    withheld: list[tuple[str, str]] = field(default_factory=list)


def read_with_crmsh(tools: Tools, source: Source, own: Element, members: Sequence[str] = ()) -> ToolReading:
    """What crmsh makes of ``source``; ``own`` is what our reader made of it, which knows the lines; ``members`` are the
    nodes that another file lists.

    Raises:
        ToolsError: crmsh could not be asked.
    """
    told = [(number, _REMOVED_PROPERTY.sub("", text)) for number, text in once(with_members(
        statements(source), members))]
    withheld = [(source.at(number), f"crmsh refuses it, or might run it, and was not asked: {objection}")
                for number, text in told if (objection := crm_objection(text))]
    told = [(number, text) for number, text in told if not crm_objection(text)]
    refused: list[tuple[str, str]] = []
    for _ in range(_MAX_ATTEMPTS):
        found = tools.run(_CRM_SCRIPT, {"crm.txt": "".join(f"{text}\n" for _, text in told)})
        said = [line for line in _COLOUR.sub("", found.get("refused", "")).splitlines() if line.startswith("ERROR")]
        bad = {number: line for line in said if not _OFFLINE_NOISE.search(line)
               and (number := _statement_line(line, told)) is not None}
        refused += [(source.at(number), f"crmsh refuses it: {_ERROR_PREFIX.sub('', line)}")
                    for number, line in bad.items()]
        root = _configuration(found.get("cib.xml", ""))
        if root is not None and next(root.walk()) and any(True for one in root.all("resources") for _ in one.children):
            for pair in own.walk():  # what became of it is said by who reads the CIB
                if pair.tag == "nvpair" and _REMOVED_PROPERTY.match(f' {pair.get("name")}="{pair.get("value")}"'):
                    next(one for part in root.all("crm_config") for one in part.children).children.append(pair)
            _copy_line_numbers(root, own)
            there = {source.at(number) for number, text in told for one in root.all("resources") for inner in one.walk()
                     if text.split()[1:2] == [inner.get("id")]}
            return ToolReading(root, [one for one in refused if one[0] not in there],
                        [(place, words.replace("refuses it", "says")) for place, words in refused if place in there],
                        withheld)
        if not bad:
            raise ToolsError("crmsh: " + ("; ".join(said)[:300] or found["said"][:300] or "it made no configuration"))
        # as on a terminal: what is refused is not there, the rest is
        told = [(number, text) for number, text in told if number not in bad]
    raise ToolsError(f"crmsh refuses more than {_MAX_ATTEMPTS} statements: {refused[0][1]}")


def _statement_line(line: str, told: list[tuple[int, str]]) -> int | None:
    """The line of the statement that crmsh speaks of: by its number, its text, or a name in it."""
    if (match := re.match(r"ERROR: (\d+): ", line)) and 1 <= int(match[1]) <= len(told):
        return told[int(match[1]) - 1][0]
    if match := re.search(r"parsing '(.*)'", line):
        begin = match[1].split()[:2]
        return next((number for number, text in told if text.split()[:2] == begin), None)
    names = [word.strip(":',\"") for word in line.removeprefix("ERROR:").split()]
    return next((number for name in names for number, text in told if text.split()[1:2] == [name]), None)


def read_with_pcs(tools: Tools, source: Source, calls: list[Call], members: list[str], own: Element) -> ToolReading:
    """What pcs makes of the ``calls`` of the script ``source``, in a cluster of ``members``.

    Raises:
        ToolsError: pcs could not be asked.
    """
    nodes = "".join(f'<node id="{number}" uname="{name}"/>' for number, name in enumerate(members, 1)
                    if re.fullmatch(r"[\w.:-]+", name))
    of_cib = [one for one in calls if not one.is_of_setup]
    withheld = [(source.at(one.line), f"not passed to pcs: {objection}")
                for one in of_cib if (objection := pcs_objection(one.words))]
    asked = [one for one in of_cib if not pcs_objection(one.words)]
    found = tools.run(_PCS_SCRIPT, {"nodes": nodes, "calls.py": _PCS_DRIVER,
                             "calls.json": json.dumps([list(one.words) for one in asked])})
    root = _configuration(found.get("cib.xml", ""))
    if root is None or "told.json" not in found:
        raise ToolsError("pcs: " + (found["said"].strip()[-300:] or "it made no configuration"))
    lines: dict[str, int] = {}
    refused = []
    for one, (code, said, new) in zip(asked, json.loads(found["told.json"]), strict=True):
        for name, _ in new:
            lines[name] = one.line
        if code:
            words = " ".join(line.strip() for line in said.splitlines() if line.strip() and not _OFFLINE_NOISE.search(line))
            words = "its words are others today" if words.startswith("Usage:") else words.removeprefix("Error: ")[:300]
            refused.append((source.at(one.line), f"pcs refuses it: {words}"))

    def give(element: Element, line: int) -> None:
        element.line = lines.get(element.get("id"), line)
        for child in element.children:
            give(child, element.line)
    known = {(one.tag, one.get("id")): one.line for one in own.walk() if one.get("id")}
    give(root, 1)
    # the words of a command may stand in several lines; of constraints both have names of their own
    ours = {one.get("id") for one in own.walk()}
    _copy_line_numbers(Element("configuration", {}, 1, [
        Element(one.tag, {}, one.line, [inner for inner in one.children if one.tag != "resources"
                                        or inner.get("id") in ours])
        for one in root.children if one.tag in _SECTIONS_WITH_OPTIONS]), own, lines)
    for one in root.walk():
        if one.tag == "node":
            one.line = next((line for (tag, _), line in known.items() if tag == "node"), 1)
    return ToolReading(root, refused, withheld=withheld)


def _configuration(text: str) -> Element | None:
    try:
        return parse_xml(Source("cib.xml", text)).first("configuration") if text else None
    except FencelineError:
        return None


def _key(one: Element) -> tuple[str, str]:
    # a tool gives ids to the parts of a rule, of which a text has none
    name = one.get("attribute") if one.tag == "expression" else one.get("name") or one.get("id") or one.get("index")
    return ({"master": "clone"}.get(one.tag, one.tag), name)


def _copy_line_numbers(root: Element, own: Element, known_by_id: Collection[str] = ()) -> None:
    """Gives each element of ``root`` the line that its like has in ``own``; where there is none, it keeps that which is
    ``known_by_id``."""
    owners = {one.get("id"): one for one in own.walk() if one.get("id") and one.tag != "resource_ref"}

    def inside(element: Element) -> dict[tuple[str, str], list[int]]:
        found: dict[tuple[str, str], list[int]] = {}
        rest = list(reversed(element.children))
        while rest:
            one = rest.pop()
            found.setdefault(_key(one), []).append(one.line)
            if one.get("id") not in owners or one.tag in ("resource_ref", "recipient"):
                rest += reversed(one.children)
        return found

    def give(element: Element, line: int, known: dict[tuple[str, str], list[int]]) -> None:
        mine = owners.get(element.get("id")) or next(
            (one for one in owners.values() if element.tag == one.tag == "node"
             and one.get("uname") == element.get("uname")), None)
        if mine is not None and element.tag not in ("resource_ref", "nvpair"):
            element.line, known = mine.line, inside(mine)
        else:
            lines = known.get(_key(element), [])
            element.line = (lines.pop(0) if len(lines) > 1 else lines[0]) if lines else (
                element.line if element.get("id") in known_by_id else line)
        for child in element.children:
            give(child, element.line, known)
    for section in root.children:
        like = next(own.all(section.tag), None)
        section.line = like.line if like else 1
        known = inside(like) if like else {}
        for child in section.children:
            give(child, section.line, known)


_VERIFY_SCRIPT = """\
for name in handed made; do
    [ -e $name.xml ] || continue
    xmllint --noout --relaxng "/usr/share/pacemaker/$(cat $name.schema).rng" $name.xml >$name.valid 2>&1
    crm_verify -V -x $name.xml >$name.verified 2>&1
done
if [ -e corosync.conf ]; then
    # Corosync must find this host among its nodes: the first one gets its name
    sed -i "0,/^\\( *name: \\).*/s//\\1$(uname -n)/" corosync.conf
    COROSYNC_MAIN_CONFIG_FILE=/mnt/corosync.conf corosync -t >corosync.said 2>&1 || echo refused >>corosync.said
fi
"""


def verification_errors(tools: Tools, source: Source, root: Element, made: str, corosync: str = "") -> list[tuple[str, str]]:
    """[(place, words)]: what the schema and crm_verify have against the CIB ``source``, which ``root`` was
    read from, and against ``made``, the CIB that is run; and Corosync against ``corosync``, its file that is run.

    Raises:
        ToolsError: they could not be asked.
    """
    files = {"made.xml": made.replace('have-quorum="0"', 'have-quorum="1"'), "made.schema": _schema(made)}
    if "<cib" in source.text and (handed := _schema(source.text)) <= _schema(made):
        files |= {"handed.xml": source.text.strip(), "handed.schema": handed}
    if corosync:
        files["corosync.conf"] = re.sub(r"@[^@\n]+@", "10.0.0.1", corosync)
    found = tools.run(_VERIFY_SCRIPT, files)
    lines = {one.get("id"): one.line for one in root.walk() if one.get("id")}
    told: dict[str, str] = {}
    for name in ("handed", "made"):
        for line in found.get(f"{name}.valid", "").splitlines():
            match = re.match(rf"{name}\.xml:(\d+): (element .*)", line)
            if match and name == "handed":
                told.setdefault(source.at(int(match[1])), f"Pacemaker's schema: {match[2]}")
            elif match and "handed.xml" not in files:
                told.setdefault(source.name, f"Pacemaker's schema: {match[2]}")
        for line in found.get(f"{name}.verified", "").splitlines():
            words = re.sub(r"^\(\w+\)\s*", "", line).strip()
            if not words.startswith(("error:", "warning:")) or _OFFLINE_NOISE.search(words):
                continue
            number = next((lines[word] for word in re.findall(r"[\w.-]+", words) if word in lines), None)
            told.setdefault(source.name if number is None else source.at(number), "crm_verify: " + re.sub(
                r"^(error|warning):\s*", "", words))
    heard = found.get("corosync.said", "").splitlines()
    if heard[-1:] == ["refused"]:
        told["corosync.conf"] = "corosync refuses what is made of it: " + " ".join(heard[:-1])[:300]
    return list(told.items())


def _schema(text: str) -> str:
    match = re.search(r'validate-with="(pacemaker-[\d.]+)"', text)
    return match[1] if match else "pacemaker-1.0"
