"""Oracle: a database, its listener, and the listener's own file."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.lint.addresses import beside


@cib_rule("listener-of-another", "ocf_heartbeat_oralsnr(7): sid, home, listener; Oracle Net: listener.ora", SHOWN_BY_POWER_LOSS)
def another(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A listener that knows nothing of the database beside it."""
    cib = config.cib
    databases = [one for one in cib.resources if one.type == "oracle"]
    for one in (one for one in cib.resources if one.type == "oralsnr"):
        mine = [other for other in databases if other.top_level_id in beside(cib, one)]
        sids = [other.value("sid") for other in mine]
        if mine and one.value("sid") not in sids:
            yield diagnostic_at(*(part.parameters.get("sid", ("", part.location))[1] for part in (one, mine[0])),
                     message=f"{one.id} is of the SID {one.value('sid')}, and {mine[0].id} of {sids[0]}: its monitor asks "
                          "for a database that is not there")
        for other in mine:
            # a listener may have a home of its own, but not one that stays behind when the database's moves
            under = [folder for part in cib.resources if part.type == "Filesystem" and part.top_level_id in beside(cib, one)
                     and (folder := f"{part.value('directory').rstrip('/')}/") != "/"]
            told = [any(f"{each.value('home')}/".startswith(folder) for folder in under) for each in (one, other)]
            if one.value("sid") == other.value("sid") and one.value("home") and other.value("home") and len(
                    set(told)) == 2:
                stays = one if told[1] else other
                yield diagnostic_at(stays.parameters["home"][1], message=f"{stays.id}: home={stays.value('home')} is on no disk that "
                                                           "moves with it, as the other's is: the other node has "
                                                           "something else there, or nothing")
        for file in (file for file in config.service_files if re.search(r"^SID_LIST_|\(DESCRIPTION", file.source.text, re.M)):
            lines = list(enumerate(file.source.text.splitlines(), 1))
            named = [match[1] for _, line in lines if (match := re.match(r"(\w+)\s*=", line))]
            told = one.value("listener", "LISTENER")
            if named and told not in named and "listener" in file.basename:
                yield diagnostic_at(one.parameters.get("listener", ("", one.location))[1],
                         message=f"{one.id}: there is no listener {told} in {file.name} (but {', '.join(named)}): it "
                              "does not start")
            known = {match[1]: number for number, line in lines
                     if (match := re.search(r"\(\s*SID_NAME\s*=\s*([\w.]+)\s*\)", line))}
            if known and mine and not set(sids) & known.keys():
                yield diagnostic_at(file.source.at(next(iter(known.values()))),
                         message=f"the listener knows the SID {', '.join(known)}, and the database is {sids[0]}: nobody "
                              "is led to it")
