"""A rule that has each product's own checker read the user's files, in the sandbox."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from fenceline.config.formats.source import Source
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.source.tools import ToolsError


class _Checker(NamedTuple):
    """A ``command`` that checks the file $f, and the pattern of those ``complaints`` that do not depend on the node.

    The pattern's groups are the line, if the checker names one, and the message.
    """

    command: str
    complaints: str


_CHECKERS = {
    "corosync -t": _Checker("corosync -t -c $f", r"parser error: \S+:(\d+): (.*)"),
    # Either major version may accept the file.
    "drbdadm dump": _Checker(
        'DRBD_DRIVER_VERSION_OVERRIDE=9.0.0 drbdadm -c $f dump 2>&1 | grep -q "Parse error" && '
        "/usr/lib/drbd/drbdadm-84 -c $f dump",
        r":(\d+): (Parse error: .*(?:\n\t.*)?)",
    ),
    "keepalived --config-test": _Checker(
        "keepalived --config-test -f $f",
        r"Line (\d+)\) (.*(?:Unknown keyword|Unexpected|[Ii]nvalid|not valid|must be).*)",
    ),
    "haproxy -c": _Checker(
        "haproxy -c -f $f",
        r"ALERT.*? config : (?:.*?:(\d+)\] : )?(.*(?:unknown (?:keyword|option)|' supports|find required).*)",
    ),
}
#: A line of haproxy.cfg whose keyword is written plainly, and does not load Lua code, which ``haproxy -c`` would run.
_HARMLESS_HAPROXY_LINE = re.compile(r"\s*(?!lua|(no|default)\s)[\w.-]+(\s|$)")


@rule("syntax", "the checker of the guest image, whose version may differ from yours", SHOWN_BY_POWER_LOSS)
def check_syntax(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Corosync, DRBD, keepalived or HAProxy reports a syntax error. This rule needs the guest image."""
    checks = list(_checks(config))
    if config.tools is None or not checks:
        return
    script = "".join(
        f"f=/mnt/{number}.conf; {{ {_CHECKERS[name].command}; }} >{number}.out 2>&1\n[ $? != 127 ] || >{number}.none\n"
        for number, (name, _, _) in enumerate(checks)
    )
    try:
        outputs = config.tools.run(script, {f"{number}.conf": text for number, (_, _, text) in enumerate(checks)})
    except ToolsError as error:
        yield diagnostic_at(checks[0][1].name, message=f"the syntax was not checked: {error}", is_note=True)
        return
    for number, (name, source, _) in enumerate(checks):
        if f"{number}.none" in outputs:
            yield diagnostic_at(source.name, message=f"not checked: the guest image lacks `{name}`", is_note=True)
        for line, message in re.findall(_CHECKERS[name].complaints, outputs.get(f"{number}.out", "")):
            location = source.at(int(line)) if line else source.name
            yield diagnostic_at(location, message=f"{name}: {' '.join(message.split())[:300]}")


def _checks(config: SourceConfig) -> Iterator[tuple[str, Source, str]]:
    """Yield (checker, file, the text to check)."""
    for file in config.files:
        if file.kind == "corosync.conf":
            yield "corosync -t", file.source, file.source.text
        elif file.kind == "drbd.conf":  # the included files are checked on their own
            yield "drbdadm dump", file.source, re.sub(r"(?m)^[ \t]*include\b.*", "", file.source.text)
        elif file.basename == "haproxy.cfg":
            lines = (line if _HARMLESS_HAPROXY_LINE.match(line) else "" for line in file.source.text.splitlines())
            yield "haproxy -c", file.source, "".join(f"{line}\n" for line in lines)
    for director in config.keepalived:
        yield "keepalived --config-test", director.source, director.source.text
