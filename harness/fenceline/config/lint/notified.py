"""keepalived's scripts: roles that are exchanged, checks that are killed before they end, instances without one."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import PurePosixPath

from fenceline.config.lint.diagnostic import SHOWN_BY_KILL, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.convert.blocks import Directive
from fenceline.config.convert.cibvalues import seconds
from fenceline.config.lint.keepalived import instances, script_of

_ACTIVE = re.compile(r"(?<![a-z])(?:master|primary|active)(?![a-z])", re.IGNORECASE)
_PASSIVE = re.compile(r"(?<![a-z])(?:backup|standby|slave|secondary|replica|passive)(?![a-z])", re.IGNORECASE)
_TRACKS = ("track_script", "track_process", "track_file")


def _role(command: Directive) -> str:
    """The role that a command is for: its last word is one, or a script that is called after one alone; "" for none.
    A script that stops a master, or promotes a slave, is another thing."""
    last = (command.value.split() or [""])[-1]
    word = re.sub(r"^(?:notify|to|become|state|vrrp|keepalived|on|enter)[-_]", "", PurePosixPath(last).stem)
    return "master" if _ACTIVE.fullmatch(word) else "backup" if _PASSIVE.fullmatch(word) else ""


def _are_exchanged(told: dict[str, Directive]) -> bool:
    """Whether the two commands are the same but for the role, and each has the other's."""
    if len(told) < 2:
        return False
    first, its = (one.value for one in told.values())
    return bool(_PASSIVE.search(first) and _ACTIVE.search(its) and not _ACTIVE.search(first)
                and _PASSIVE.sub("", first) == _ACTIVE.sub("", its))


@rule("roles-exchanged", "keepalived.conf(5): notify_master, notify_backup", SHOWN_BY_POWER_LOSS)
def exchanged(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Who takes the addresses is told to be the standby, or the other way round."""
    for one in config.keepalived:
        for block in one.root.all("vrrp_instance", "vrrp_sync_group"):
            told = {word: command for word in ("notify_master", "notify_backup") if (command := block.last(word))}
            wrong = [command for word, command in told.items()
                     if _are_exchanged(told) or _role(command) not in ("", word.removeprefix("notify_"))]
            if wrong:
                yield diagnostic_at(*map(one.at, wrong),
                         message=f"{block.value}: {' and '.join(' '.join(its.words) for its in wrong)}: that is the other "
                              "role's: who has the addresses does not serve, and who has not does")


def _lasts(text: str) -> float:
    """What a command takes at least (s), though nothing fails: pings a second apart, and what it always sleeps."""
    found = [float(match[1]) for match in re.finditer(r"^sleep\s+(\d+(?:\.\d+)?)\s*$", text, re.MULTILINE)]
    for match in re.finditer(r"\bping6?\s[^;&|\n]*?-c\s*(\d+)[^;&|\n]*", text):
        apart = re.search(r"\s-i\s*([\d.]+)", match[0])
        found.append((int(match[1]) - 1) * float(apart[1] if apart else 1))
    return sum(found)


@rule("check-never-ends", "keepalived.conf(5), vrrp_script: timeout; MISC_CHECK: misc_timeout", SHOWN_BY_POWER_LOSS)
def never_ends(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A check that has less time than it takes when all is well."""
    for one in config.keepalived:
        checks = [(block, "script", "timeout") for block in one.root.all("vrrp_script")]
        checks += [(check, "misc_path", "misc_timeout") for server in one.root.all("virtual_server")
                   for real in server.all("real_server") for check in real.all("MISC_CHECK")]
        for block, command, word in checks:
            told, limit = block.last(command), block.last(word)
            if told is None or limit is None or not (most := seconds(limit.value)):
                continue
            script = script_of(config, told.value)
            wait = _lasts(script.source.text if script else told.value)
            if wait >= most:
                yield diagnostic_at(one.at(limit), one.at(told),
                         message=f"{word} {limit.value}, and the check takes {wait:g} s when all is well: it is killed "
                              "before it ends, and always fails")


def _tracked(block: Directive, *words: str) -> set[str]:
    """What an instance, or a sync group, tracks by ``words``."""
    return {inner.name for inner in block.inside(*words)}


@rule("nothing-tracked", "keepalived.conf(5): track_script, track_process", SHOWN_BY_KILL)
def nothing_tracked(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Addresses that stay where nothing answers, beside others that move; checks that no instance asks for."""
    every = [one for told in instances(config).values() for one in told]
    tracked = {name for one in every for block in (one.block, one.synced or one.block)
               for name in _tracked(block, *_TRACKS)}
    for one in every:
        mine = [other for other in every if other.file is one.file and other.word("interface") == one.word("interface")]
        looks = [other for other in mine if any(any(other.block.all(word)) for word in _TRACKS)]
        # who looks at the same and at a daemon besides; another check may be of another service
        looks = [other for other in looks if one not in looks or (
            _tracked(other.block, *_TRACKS) > _tracked(one.block, *_TRACKS)
            and _tracked(other.block, "track_process") > _tracked(one.block, "track_process"))]
        if one.synced is None and looks and all(other.synced is None for other in looks):
            what = " ".join(sorted(_tracked(looks[0].block, *_TRACKS) - _tracked(one.block, *_TRACKS)))
            yield diagnostic_at(one.file.at(one.block), one.at(*_TRACKS),
                     message=f"{one.block.words[1]} does not track {what}, and {looks[0].block.words[1]} does: when the "
                          "service dies, its addresses stay where nothing answers")
    for one in config.keepalived if not tracked else ():
        for block in one.root.all("vrrp_script", "vrrp_track_process"):
            yield diagnostic_at(one.at(block), message=f"{' '.join(block.words)} is tracked by no instance: when it fails, the "
                                         "addresses stay")
