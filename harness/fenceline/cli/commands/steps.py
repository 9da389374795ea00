"""The command ``steps``, which helps with writing scenarios."""

from __future__ import annotations

import argparse

from fenceline.cli.commands.formatting import print_json
from fenceline.core.errors import FencelineError


def steps(args: argparse.Namespace) -> int:
    """Print the steps that contain or are about ``args.words``, including the steps of plug-ins."""
    from fenceline.scenario.feature_checks import choices, display_text, step_definitions
    from fenceline.scenario.grammar.reader import is_about
    from fenceline.scenario.names import is_fenceline_step

    keywords, words = ["Given", "When", "Then"], " ".join(args.words)
    known: set[tuple[str, str]] = set()
    for definition in filter(is_fenceline_step, step_definitions()):
        text = display_text(definition)
        for name, values in choices(definition).items():
            text = text.replace(name, f"({'|'.join(values)})")
        known |= {(keyword, text) for keyword in keywords if definition.type in (None, keyword.lower())}
    chosen = sorted(
        (step for step in known if is_about(" ".join(step), words)),
        key=lambda step: (keywords.index(step[0]), step[1]),
    )
    if not chosen:
        raise FencelineError(f"no step has {words!r} in its text; `fenceline steps` shows them all")
    if args.json:
        print_json([{"keyword": keyword, "text": text} for keyword, text in chosen])
    else:
        print("\n".join(f"{keyword:<5} {text}" for keyword, text in chosen))
    return 0
