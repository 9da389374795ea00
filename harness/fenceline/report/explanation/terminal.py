"""The text that the terminal shows for a run that did not pass."""

from __future__ import annotations

import textwrap

from fenceline.model.verdict import Verdict
from fenceline.report.explanation.account import Account, explain
from fenceline.report.explanation.commands import next_commands
from fenceline.report.explanation.links import VIOLATION
from fenceline.report.run_record import RunRecord
from fenceline.report.tables import TEXT_WIDTH, downtime_text, exemptions_text, lead_text, results_table_text, unwrapped

_MAX_LOG_LINE_LENGTH = 200


def failure_text(run: RunRecord) -> str:
    """Return the verdict, why it came about, the checks that did not pass, the downtime, and what to run next."""
    judgement = run.judgement
    parts = [
        unwrapped(f"{judgement.verdict}: {lead_text(judgement)}"),
        account_text(run, explain(run)) if judgement.verdict is Verdict.FAIL else "",
        results_table_text(judgement),
        "\n".join(filter(None, (downtime_text(judgement), exemptions_text(judgement)))),
        "\n".join(unwrapped(f"{purpose}: {command}") for purpose, command in next_commands(run).items()),
    ]
    return "\n\n".join(filter(None, parts))


def opening_of(run: RunRecord, account: Account) -> tuple[str, ...]:
    """Return the sentences that follow the verdict: the opening of ``account``, or why the run is undecided."""
    is_decided = run.judgement.verdict in (Verdict.PASS, Verdict.FAIL)
    return account.opening if is_decided and account.opening else (lead_text(run.judgement, run.history.has("reply")),)


def account_text(run: RunRecord, account: Account) -> str:
    """Format ``account``: one row for each link, with its log line below it."""
    lines = []
    for link in account.links:
        head = f"{run.seconds(link.t_ns):9.2f} s  {link.stage:<10} "
        indent = " " * len(head)
        max_lines = 2 if link.stage == VIOLATION else None  # the table of checks has the whole reason
        lines += textwrap.wrap(
            unwrapped(link.text), TEXT_WIDTH, initial_indent=head, subsequent_indent=indent, max_lines=max_lines
        )
        if link.log_line:
            lines.append(f"{indent}| {textwrap.shorten(unwrapped(link.log_line), _MAX_LOG_LINE_LENGTH)}")
    return "\n".join([*lines, *(f"  {unwrapped(remark)}" for remark in account.opening)])
