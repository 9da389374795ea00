"""Rules for an Oracle database, its listener and listener.ora."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.addresses import colocated_units
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.source.source_config import CibConfig


@cib_rule(
    "oracle-listener-mismatch",
    "ocf_heartbeat_oralsnr(7): sid, home, listener; Oracle Net: listener.ora",
    SHOWN_BY_POWER_LOSS,
)
def check_oracle_listener(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """The Oracle listener's SID, home or name does not match the database or listener.ora."""
    cib = config.cib
    databases = [resource for resource in cib.resources if resource.type == "oracle"]
    for listener in (listener for listener in cib.resources if listener.type == "oralsnr"):
        colocated = [database for database in databases if database.top_level_id in colocated_units(cib, listener)]
        sids = [database.value("sid") for database in colocated]
        if colocated and listener.value("sid") not in sids:
            yield diagnostic_at(
                *(resource.parameters.get("sid", ("", resource.location))[1] for resource in (listener, colocated[0])),
                message=(
                    f"{listener.id} has the SID {listener.value('sid')}, but {colocated[0].id} has {sids[0]}: its "
                    "monitor checks a database that does not exist"
                ),
            )
        for database in colocated:
            # A listener may have its own home, but both homes must move with the service, or neither.
            mount_points = [
                directory
                for resource in cib.resources
                if resource.type == "Filesystem"
                and resource.top_level_id in colocated_units(cib, listener)
                and (directory := f"{resource.value('directory').rstrip('/')}/") != "/"
            ]
            listener_home_moves, database_home_moves = (
                any(f"{resource.value('home')}/".startswith(directory) for directory in mount_points)
                for resource in (listener, database)
            )
            both_have_homes = listener.value("home") and database.value("home")
            is_same_sid = listener.value("sid") == database.value("sid")
            if is_same_sid and both_have_homes and listener_home_moves != database_home_moves:
                left_behind = listener if database_home_moves else database
                yield diagnostic_at(
                    left_behind.parameters["home"][1],
                    message=(
                        f"{left_behind.id}: home={left_behind.value('home')} is not on a disk that moves with the "
                        "service, unlike the other Oracle home: on the other node it is different or missing"
                    ),
                )
        listener_files = (
            file for file in config.service_files if re.search(r"^SID_LIST_|\(DESCRIPTION", file.source.text, re.M)
        )
        for file in listener_files:
            lines = list(enumerate(file.source.text.splitlines(), 1))
            listener_names = [match[1] for _, line in lines if (match := re.match(r"(\w+)\s*=", line))]
            listener_name = listener.value("listener", "LISTENER")
            if listener_names and listener_name not in listener_names and "listener" in file.basename:
                yield diagnostic_at(
                    listener.parameters.get("listener", ("", listener.location))[1],
                    message=(
                        f"{listener.id}: there is no listener {listener_name} in {file.name} (defined: "
                        f"{', '.join(listener_names)}): it does not start"
                    ),
                )
            known_sids = {
                match[1]: number
                for number, line in lines
                if (match := re.search(r"\(\s*SID_NAME\s*=\s*([\w.]+)\s*\)", line))
            }
            if known_sids and colocated and not set(sids) & known_sids.keys():
                yield diagnostic_at(
                    file.source.at(next(iter(known_sids.values()))),
                    message=(
                        f"the listener knows the SID {', '.join(known_sids)}, but the database is {sids[0]}: clients "
                        "cannot connect to it"
                    ),
                )
