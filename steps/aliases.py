"""Former step texts, which keep working so that existing feature files need no changes. They are not documented."""

from __future__ import annotations

import functools
import re

from pytest_bdd import parsers

#: The current text for each former text. ``{}`` stands for any text, which is carried over in order.
ALIASES = {
    'the promise "{}" is expected to break': 'the invariant "{}" is expected to be violated',
    'the promise "{}" may break, too': 'the invariant "{}" may also be violated',
    'the promise "{}" is broken within {}': 'the invariant "{}" is violated within {}',
    "the cluster is whole again within {}": "the cluster has recovered within {}",
    "the cluster software is restarted on {}, whole again within {} each "
    "time": "the cluster software is restarted on {}, recovering within {} each time",
    "the networks of {} are mended": "the networks of {} are restored",
    "the {} of {} is mended": "the {} of {} is restored",
    "the partition is mended": "the partition is healed",
    "the NFS server is away for {}": "the NFS server is down for {}",
    "the NFS server goes on": "the NFS server resumes",
    'the daemon "{}" goes on on {}': 'the daemon "{}" resumes on {}',
    '"{}" does what it is told again on {}': 'the resource agent of "{}" works again on {}',
    'the configuration of "{}" is spoilt on {}': 'the configuration of "{}" is corrupted on {}',
    'the configuration of "{}" on {} is put right': 'the configuration of "{}" on {} is restored',
    'a stranger answers for the VIP of "{}"': 'a foreign host answers for the VIP of "{}"',
    'nobody hears who announces the VIP of "{}"': 'gratuitous ARP for the VIP of "{}" is dropped',
    'the fault "{}" comes with {}': 'the fault "{}" is injected with {}',
    "all that was to come has come within {}": "all scheduled steps have run within {}",
    "DRBD tells of a split brain of {}": "DRBD reports a split brain of {}",
    "at most {} are lost, as its protocol may": "at most {} are lost, as its protocol allows",
    "no node has anything to show that it should not: core files, crashes, full disks, empty "
    "logs": "no node has core files, crashes, full disks or empty logs",
}

_FORMER_PATTERNS = [
    (re.compile("(.+?)".join(map(re.escape, former.split("{}")))), current) for former, current in ALIASES.items()
]


@functools.lru_cache(maxsize=1024)
def current_text(text: str) -> str:
    """Return the current wording of a step text. A text that is not an alias is returned unchanged."""
    for pattern, current in _FORMER_PATTERNS:
        if match := pattern.fullmatch(text):
            return current.format(*match.groups())
    return text


class AliasingParser(parsers.re):
    """A regular expression parser that also accepts the former wording of its step."""

    def _matching_text(self, text: str) -> str:
        return text if super().is_matching(text) else current_text(text)

    def is_matching(self, name: str) -> bool:
        return super().is_matching(self._matching_text(name))

    def parse_arguments(self, name: str) -> dict[str, str] | None:
        return super().parse_arguments(self._matching_text(name))
