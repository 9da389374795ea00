"""The commands ``attach`` and ``abort``, for clusters that already exist."""

from __future__ import annotations

import argparse
import re
from pathlib import Path

from fenceline.cli.commands.acceptance import default_folder, print_adoption
from fenceline.cli.commands.cluster import log_progress
from fenceline.cli.commands.host import reap
from fenceline.core.progress import Progress

#: Seconds that an aborted run may take to collect its evidence and to undo its faults.
_ABORT_TIMEOUT_S = 900.0


def attach(args: argparse.Namespace) -> int:
    """Create a project from the running cluster at ``args.members``, and print its diagnostics.

    Raises:
        FencelineError: If a member cannot be reached, or the cluster cannot be adopted. Nothing is written then.
    """
    from fenceline.attach import audit, settings
    from fenceline.attach.discovery import configuration_files, connected_members
    from fenceline.attach.identity import require_outsiders
    from fenceline.attach.live_topology import live_topology, needs_probe
    from fenceline.attach.relay import Relay
    from fenceline.config.adopt.attach_settings import attach_settings_text
    from fenceline.config.adopt.live_status import settled_state
    from fenceline.config.adopt.project_builder import allow_for_boot, make_project
    from fenceline.config.formats.source import Source
    from fenceline.config.source.input_files import classify_sources
    from fenceline.config.source.tools import find_tools
    from fenceline.core.masking import masked_errors
    from fenceline.model.private_files import make_store

    for destination in filter(None, [*args.members, args.probe_from]):
        if not re.fullmatch(settings.DESTINATION_PATTERN, destination):
            raise settings.AttachError(f"{destination!r} is not [USER@]HOST; set ports and keys in ~/.ssh/config")
    log, progress, probe_host = audit.AuditLog(None), Progress(log_progress), None
    if args.probe_from:
        relay = Relay(args.probe_from, None, needs_root=False)
        probe_host = settings.Host(ssh=args.probe_from, host_key=relay.host_key)
        relay.close()
    with masked_errors(), connected_members(args.members, log, progress) as members:
        require_outsiders([member.session for member in members], probe_host)
        files = configuration_files(members)
        with progress.step(f"checking {', '.join(files)}"):
            sources = classify_sources([Source(name, text) for name, text in files.items()])
            project = make_project(
                sources, None, args.budget, frozenset(args.stub), find_tools(), settled_state(members[0])
            )
        text = attach_settings_text(project, members, probe_host)
    allow_for_boot(project, settings.BOOT_TIMEOUT_S)
    project.files |= {settings.FILE: (text, 0o644), audit.FILE: ("".join(log.entries), 0o600)}
    folder = Path(args.into) if args.into else default_folder(project.topology.name)
    project.write(folder)
    store = (folder / audit.FILE).parent
    store.chmod(0o700)
    make_store(store)
    print_adoption(project, folder)
    written = settings.load_settings(folder)
    for name, service in written.services.items():
        if service.probe:
            print(f"clients of {name} probe {service.probe}: check that in {folder / settings.FILE}")
        elif needs_probe(project.topology, name):
            print(
                f"no probe was found that shows whether {name} works, and the cluster is not accepted without one: "
                f"set probe or probe_command in {folder / settings.FILE}, and port and process to have it killed"
            )
    try:
        live_topology(project.topology, written)
    except settings.AttachError as error:
        log_progress(error.message)
    log_progress(
        f"next:\n  cd {folder}\n"
        "  fenceline acceptance --rehearse         # the scenarios on a virtual copy\n"
        "  fenceline acceptance --live --dry-run   # what they would do to which machine\n"
        "  fenceline acceptance --live             # on the real cluster"
    )
    return 0


def abort(args: argparse.Namespace) -> int:
    """Stop all runs on attached clusters, wait until they have ended, and undo what they have left."""
    from fenceline.attach.cleanup import abort_marker, live_journals
    from fenceline.core.clock import HOST_CLOCK
    from fenceline.core.wait import poll_until
    from fenceline.machines.reaper import is_running

    journals = live_journals()
    if not journals:
        print("no run on an attached cluster is active")
        return 0
    try:
        for journal in journals:
            abort_marker(journal).touch()
        log_progress("waiting for the run to undo its faults")
        poll_until(HOST_CLOCK, lambda: not any(map(is_running, journals)), _ABORT_TIMEOUT_S, "the run to end")
    finally:
        for journal in journals:
            if not is_running(journal):
                abort_marker(journal).unlink(missing_ok=True)
    print("the run has ended")
    return reap(args) if live_journals() else 0
