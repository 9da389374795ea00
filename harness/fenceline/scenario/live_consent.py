"""Shows what a live run will do, and asks the user before anything is changed."""

from __future__ import annotations

import sys
from collections.abc import Iterator

import pytest

from fenceline.attach.settings import AttachError
from fenceline.core.terminal import one_line
from fenceline.scenario.feature_file import FeatureFile
from fenceline.scenario.live_pool import LivePool
from fenceline.scenario.names import example_row
from fenceline.scenario.options import option
from fenceline.scenario.result_output import TerminalWriter

_HAS_CONSENT = pytest.StashKey[bool]()


def require_consent(session: pytest.Session, pool: LivePool) -> None:
    """Print the plans of the session's scenarios, and ask for the cluster's name. This happens once, unless --yes.

    Raises:
        AttachError: If the answer is another, or there is no terminal.
    """
    config, write = session.config, TerminalWriter(session.config)
    if option(config, "yes") or _HAS_CONSENT in config.stash:
        return
    for plan in _plans(session, pool):
        write(plan)
    write(pool.describe_targets())
    write("Roles such as the active node may move to any of these machines during the run.")
    answer = _ask(config, f"Nodes will be switched off, and services go down. To go on, type {pool.cluster_name}:")
    if answer is None:
        raise AttachError("nothing was done, because there is no terminal to confirm the run: add --yes")
    if answer != pool.cluster_name:
        raise AttachError("nothing was done, because the run was not confirmed")
    config.stash[_HAS_CONSENT] = True


def _plans(session: pytest.Session, pool: LivePool) -> Iterator[str]:
    for item in session.items:
        if isinstance(item, pytest.Function) and isinstance(item.parent, FeatureFile):
            scenario = item.parent.templates[item.originalname].render(example_row(item))
            if scenario.name in option(session.config, "exclude"):
                continue
            # A refusal may depend on where a service is, and so be gone when the scenario's turn comes.
            plan = pool.plan(scenario.steps)
            if plan.refusal:
                yield f"cannot run at present: {scenario.name}: {plan.refusal}"
            else:
                yield "\n    ".join((f"will run: {scenario.name}", *plan.lines))


def _ask(config: pytest.Config, question: str) -> str | None:
    capture = config.pluginmanager.getplugin("capturemanager")
    assert capture is not None
    capture.suspend(in_=True)
    try:
        if not sys.stdin.isatty():
            return None
        print(f"\n{one_line(question)}", end=" ", file=sys.stderr, flush=True)
        return sys.stdin.readline().strip()
    finally:
        capture.resume()
