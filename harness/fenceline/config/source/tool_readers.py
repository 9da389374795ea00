"""Offline reading of crm text by crmsh, and validation by the products' checkers.

Each element of the resulting CIB gets the number of the input line that it came from.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from fenceline.config.formats.crm.statements import add_node_statements, extract_statements, merge_statements
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element, parse_xml
from fenceline.config.source.allow_lists import crm_rejection_reason
from fenceline.config.source.tools import Tools, ToolsError
from fenceline.core.errors import FencelineError

_ERROR_PREFIX = re.compile(r"^ERROR: (\d+: )?")
_COLOUR = re.compile(r"\x1b\[[0-9;]*m")
#: Messages that the tools always print without a running cluster. They say nothing about the configuration.
OFFLINE_NOISE = re.compile(
    r"got no meta-data|due to lack of quorum|is unclean|could not be read|Could not connect|"
    r"not installed|Validation for node existence|can be unfenced|"
    r"no STONITH resources|or disable STONITH|need STONITH|^\s*$|systemd|Cannot (access|get)|"
    r"parameter \"devices\" not defined|"  # fence_sbd takes that from SBD's sysconfig file.
    r"Warnings found during check|INFO:|apply to resources which override|Errors found during check"
)
_MAX_ATTEMPTS = 8
#: Properties that Pacemaker no longer has. Any of them makes the current schema reject the whole property set.
_REMOVED_PROPERTY = re.compile(
    r"""\s(expected-quorum-votes=("[^"]*"|\S*)|cluster-infrastructure=("""
    r""""[^"]*(openais|cman|heartbeat)[^"]*"|(openais|cman|heartbeat)(?=\s|$)))"""
)

_CRM_SCRIPT = """\
cibadmin --empty >/tmp/cib.xml
crm -F configure load replace crm.txt </dev/null >refused 2>&1
echo $? >status
cp /tmp/cib.xml cib.xml
"""


@dataclass(slots=True)
class ToolReading:
    """The result of reading a file with crmsh. Each list has (location, message) pairs.

    Attributes:
        root: The ``configuration`` element that the tool produced.
        refused: Statements that the tool rejected.
        warnings: Statements that it complained about but accepted.
        withheld: Statements that the allow list kept from it.
    """

    root: Element
    refused: Sequence[tuple[str, str]] = ()
    warnings: Sequence[tuple[str, str]] = ()
    withheld: Sequence[tuple[str, str]] = ()


def read_with_crmsh(tools: Tools, source: Source, builtin_root: Element, members: Sequence[str] = ()) -> ToolReading:
    """Read ``source`` with crmsh.

    Args:
        tools: The tools of the guest image.
        source: crm shell text.
        builtin_root: The result of the built-in parser, which has the line numbers.
        members: The nodes that another file lists.

    Raises:
        ToolsError: If crmsh could not be run, or produced no configuration.
    """
    submitted = [
        (number, _REMOVED_PROPERTY.sub("", text))
        for number, text in merge_statements(add_node_statements(extract_statements(source), members))
    ]
    withheld = [
        (source.at(number), f"not passed to crmsh, which would reject it or might execute it: {reason}")
        for number, text in submitted
        if (reason := crm_rejection_reason(text))
    ]
    submitted = [(number, text) for number, text in submitted if not crm_rejection_reason(text)]
    refused: list[tuple[str, str]] = []
    for _ in range(_MAX_ATTEMPTS):
        outputs = tools.run(_CRM_SCRIPT, {"crm.txt": "".join(f"{text}\n" for _, text in submitted)})
        errors = [line for line in _COLOUR.sub("", outputs.get("refused", "")).splitlines() if line.startswith("ERROR")]
        rejected = {
            number: line
            for line in errors
            if not OFFLINE_NOISE.search(line) and (number := _statement_line(line, submitted)) is not None
        }
        refused += [
            (source.at(number), f"crmsh refuses it: {_ERROR_PREFIX.sub('', line)}") for number, line in rejected.items()
        ]
        root = parse_configuration(outputs.get("cib.xml", ""))
        if root is not None and any(section.children for section in root.all("resources")):
            for pair in builtin_root.walk():  # Put removed properties back, so that the CIB view reports them.
                if pair.tag == "nvpair" and _REMOVED_PROPERTY.match(f' {pair.get("name")}="{pair.get("value")}"'):
                    property_set = next(element for section in root.all("crm_config") for element in section.children)
                    property_set.children.append(pair)
            _copy_line_numbers(root, builtin_root)
            accepted = {
                source.at(number)
                for number, text in submitted
                for element in root.all("resources")
                for resource in element.walk()
                if text.split()[1:2] == [resource.get("id")]
            }
            return ToolReading(
                root,
                [refusal for refusal in refused if refusal[0] not in accepted],
                [
                    (location, message.replace("refuses it", "says"))
                    for location, message in refused
                    if location in accepted
                ],
                withheld,
            )
        if not rejected:
            raise ToolsError(
                "crmsh: " + ("; ".join(errors)[:300] or outputs["said"][:300] or "it produced no configuration")
            )
        # As in an interactive session, drop the rejected statements and keep the rest.
        submitted = [(number, text) for number, text in submitted if number not in rejected]
    raise ToolsError(f"crmsh refuses more than {_MAX_ATTEMPTS} statements: {refused[0][1]}")


def _statement_line(error: str, submitted: list[tuple[int, str]]) -> int | None:
    """Return the input line that a crmsh error refers to: by statement number, by text, or by a resource name."""
    if (match := re.match(r"ERROR: (\d+): ", error)) and 1 <= int(match[1]) <= len(submitted):
        return submitted[int(match[1]) - 1][0]
    if match := re.search(r"parsing '(.*)'", error):
        first_words = match[1].split()[:2]
        return next((number for number, text in submitted if text.split()[:2] == first_words), None)
    names = [word.strip(":',\"") for word in error.removeprefix("ERROR:").split()]
    return next((number for name in names for number, text in submitted if text.split()[1:2] == [name]), None)


def parse_configuration(text: str) -> Element | None:
    """Return the ``configuration`` element of a CIB that a tool has written, or None if it has none."""
    try:
        return parse_xml(Source("cib.xml", text)).first("configuration") if text else None
    except FencelineError:
        return None


def _matching_key(element: Element) -> tuple[str, str]:
    """Return (tag, name), by which an element is matched with its counterpart from the other parser."""
    # The tools give ids to a rule's expressions, but the input text has none.
    name = (
        element.get("attribute")
        if element.tag == "expression"
        else element.get("name") or element.get("id") or element.get("index")
    )
    return ({"master": "clone"}.get(element.tag, element.tag), name)


def _copy_line_numbers(root: Element, builtin_root: Element) -> None:
    """Give each element of ``root`` the line of its counterpart in ``builtin_root``.

    An element without a counterpart gets its parent's.
    """
    by_id = {
        candidate.get("id"): candidate
        for candidate in builtin_root.walk()
        if candidate.get("id") and candidate.tag != "resource_ref"
    }

    def lines_by_key(element: Element) -> dict[tuple[str, str], list[int]]:
        lines: dict[tuple[str, str], list[int]] = {}
        pending = list(reversed(element.children))
        while pending:
            candidate = pending.pop()
            lines.setdefault(_matching_key(candidate), []).append(candidate.line)
            if candidate.get("id") not in by_id or candidate.tag in ("resource_ref", "recipient"):
                pending += reversed(candidate.children)
        return lines

    def set_lines(element: Element, line: int, known: dict[tuple[str, str], list[int]]) -> None:
        counterpart = by_id.get(element.get("id")) or next(
            (
                candidate
                for candidate in by_id.values()
                if element.tag == candidate.tag == "node" and candidate.get("uname") == element.get("uname")
            ),
            None,
        )
        if counterpart is not None and element.tag not in ("resource_ref", "nvpair"):
            element.line, known = counterpart.line, lines_by_key(counterpart)
        else:
            lines = known.get(_matching_key(element), [])
            if lines:  # Use the lines in order, and the last one for all remaining elements.
                element.line = lines.pop(0) if len(lines) > 1 else lines[0]
            else:
                element.line = line
        for child in element.children:
            set_lines(child, element.line, known)

    for section in root.children:
        builtin_section = next(builtin_root.all(section.tag), None)
        section.line = builtin_section.line if builtin_section else 1
        known = lines_by_key(builtin_section) if builtin_section else {}
        for child in section.children:
            set_lines(child, section.line, known)


#: The command that checks each generated file. Corosync and DRBD must find this host among the nodes, and Corosync
#: needs a key.
_CHECKERS = {
    "cib.xml": 'xmllint --noout --relaxng "/usr/share/pacemaker/$(cat schema).rng" cib.xml',
    "corosync.conf": (
        'sed -i "0,/^\\( *name: \\).*/s//\\1$(uname -n)/" corosync.conf; '
        "head -c 256 /dev/zero >key; sed -i '/^totem/a keyfile: /mnt/key' corosync.conf; "
        "corosync -t -c /mnt/corosync.conf"
    ),
    "drbd.conf": (
        "first=$(grep -oP '^[^#]*?\\bon\\s+\\K[\\w.-]+' drbd.conf | head -1); "
        'sed -i -E "s/\\bon\\s+$first\\b/on $(uname -n)/" drbd.conf; '
        "grep -qE '^\\s*global' drbd.conf || sed -i '1i global {}' drbd.conf; "
        "sed -i -zE 's/global\\s*\\{/& disable-ip-verification;/' drbd.conf; "
        "/usr/lib/drbd/drbdadm-84 -c /mnt/drbd.conf dump"  # drbdadm would ask the host's kernel for the version
    ),
}
#: handed.xml is the CIB from the input, and made.xml the generated one.
_VERIFY_SCRIPT = """\
for name in handed made; do
    [ -e $name.xml ] || continue
    xmllint --noout --relaxng "/usr/share/pacemaker/$(cat $name.schema).rng" $name.xml >$name.valid 2>&1
    crm_verify -V -x $name.xml >$name.verified 2>&1
done
"""


def verification_errors(tools: Tools, source: Source, root: Element, generated_cib: str) -> list[tuple[str, str]]:
    """Validate the source CIB and the generated one with Pacemaker's schema and crm_verify.

    Args:
        tools: The tools of the guest image.
        source: The Pacemaker configuration in the input.
        root: The ``configuration`` element that was read from ``source``.
        generated_cib: The text of the CIB that will run.

    Returns:
        (location, message) pairs.

    Raises:
        ToolsError: If the tools could not be run.
    """
    files = {
        "made.xml": generated_cib.replace('have-quorum="0"', 'have-quorum="1"'),
        "made.schema": _schema_name(generated_cib),
    }
    if "<cib" in source.text and _schema(source.text) <= _schema(generated_cib):
        files |= {"handed.xml": source.text.strip(), "handed.schema": _schema_name(source.text)}
    outputs = tools.run(_VERIFY_SCRIPT, files)
    lines = {element.get("id"): element.line for element in root.walk() if element.get("id")}
    errors: dict[str, str] = {}
    for name in ("handed", "made"):
        for line in outputs.get(f"{name}.valid", "").splitlines():
            match = re.match(rf"{name}\.xml:(\d+): (element .*)", line)
            if match and name == "handed":
                errors.setdefault(source.at(int(match[1])), f"Pacemaker's schema: {match[2]}")
            elif match and "handed.xml" not in files:
                errors.setdefault(source.name, f"Pacemaker's schema: {match[2]}")
        for line in outputs.get(f"{name}.verified", "").splitlines():
            message = re.sub(r"^\(\w+\)\s*", "", line).strip()
            if not message.startswith(("error:", "warning:")) or OFFLINE_NOISE.search(message):
                continue
            number = next((lines[word] for word in re.findall(r"[\w.-]+", message) if word in lines), None)
            errors.setdefault(
                source.name if number is None else source.at(number),
                "crm_verify: " + re.sub(r"^(error|warning):\s*", "", message),
            )
    return list(errors.items())


def refusals(tools: Tools, files: Mapping[str, str]) -> dict[str, str]:
    """Return {name: the checker's output} for those of the generated ``files`` that their product's checker refuses.

    Args:
        tools: The tools of the guest image.
        files: The text of any of cib.xml, corosync.conf and drbd.conf, by that name.

    Raises:
        ToolsError: If the tools could not be run.
    """
    # The placeholders stand for addresses.
    texts = {name: re.sub(r"@(bmc|management|pdu) [^@\n]+@", "10.0.0.1", text) for name, text in files.items()}
    script = "".join(f"{{ {_CHECKERS[name]}; }} >{name}.out 2>&1 || mv {name}.out {name}.refused\n" for name in files)
    outputs = tools.run(script, texts | {"schema": _schema_name(files.get("cib.xml", ""))})
    return {name: " ".join(outputs[key].split())[:300] for name in files if (key := f"{name}.refused") in outputs}


def _schema(text: str) -> tuple[int, int]:
    """Return the (major, minor) version of the schema that the CIB ``text`` declares."""
    match = re.search(r'validate-with="pacemaker-(\d+)\.(\d+)"', text)
    return (int(match[1]), int(match[2])) if match else (1, 0)


def _schema_name(text: str) -> str:
    return "pacemaker-{}.{}".format(*_schema(text))
