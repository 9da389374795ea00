"""The text that the terminal shows for a run that did not pass."""

from __future__ import annotations

import textwrap
from dataclasses import replace

from fenceline.diagnosis.links import VIOLATION
from fenceline.diagnosis.opening import is_near_budget
from fenceline.diagnosis.result_text import lead_text
from fenceline.diagnosis.run_record import RunRecord
from fenceline.model.verdict import Judgement, Verdict
from fenceline.report.availability import availability_text
from fenceline.report.explanation.account import Account, explain
from fenceline.report.explanation.commands import next_commands
from fenceline.report.tables import (
    TEXT_WIDTH,
    conditions_text,
    downtime_text,
    exemptions_text,
    results_table_text,
    unwrapped,
)

_MAX_LOG_LINE_LENGTH = 200


def failure_text(run: RunRecord) -> str:
    """Return the verdict, why it came about, the checks that did not pass, the downtime, and what to run next."""
    judgement, account = run.judgement, explain(run)
    opening = "\n".join(map(unwrapped, opening_of(run, account)))
    # The other checks of a cluster that never started only repeat that, as an outage and as moves without a fault.
    has_details = run.history.is_ready or judgement.verdict not in (Verdict.INVALID, Verdict.BROKEN)
    figures = (text(judgement) for text in (downtime_text, availability_text, exemptions_text, conditions_text))
    details = [
        results_table_text(_without_repetitions(judgement, opening)),
        "\n".join(filter(None, figures)),
    ]
    parts = [
        f"{judgement.verdict}: {opening}",
        account_text(run, account) if judgement.verdict is Verdict.FAIL else "",
        *(details if has_details else ()),
        "\n".join(unwrapped(f"{purpose}: {command}") for purpose, command in next_commands(run).items()),
    ]
    return "\n\n".join(filter(None, parts))


def opening_of(run: RunRecord, account: Account) -> tuple[str, ...]:
    """Return the sentences that follow the verdict: the opening of ``account``, or why the run is undecided."""
    is_decided = run.judgement.verdict in (Verdict.PASS, Verdict.FAIL) or is_near_budget(run.judgement)
    return account.opening if is_decided and account.opening else (lead_text(run.judgement, run.history.has("reply")),)


def _without_repetitions(judgement: Judgement, opening: str) -> Judgement:
    """Return ``judgement`` without the messages that ``opening`` quotes. A step may quote an invariant's as well."""
    messages = [result.reason for result in judgement.results if not result.found_nothing]
    messages += [problem.message for result in judgement.results for problem in result.problems]
    quoted = [message for message in messages if message and unwrapped(message).lower() in opening.lower()]
    results = judgement.results
    for message in quoted:
        results = tuple(replace(result, reason=result.reason.replace(message, "(see above)")) for result in results)
    return replace(judgement, results=results)


def account_text(run: RunRecord, account: Account) -> str:
    """Format the events of ``account``, each with its log line below it. The table of checks has the violations."""
    lines = []
    for link in (link for link in account.links if link.stage != VIOLATION):
        head = f"{run.seconds(link.t_ns):9.2f} s  {link.stage:<10} "
        indent = " " * len(head)
        lines += textwrap.wrap(unwrapped(link.text), TEXT_WIDTH, initial_indent=head, subsequent_indent=indent)
        if link.log_line:
            lines.append(f"{indent}| {textwrap.shorten(unwrapped(link.log_line), _MAX_LOG_LINE_LENGTH)}")
    return "\n".join(lines)
