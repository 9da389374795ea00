"""Edits of corosync.conf that change who has a vote. Each raises ``ValueError`` if the file lacks the part."""

from __future__ import annotations

from fenceline.core import block_text
from fenceline.core.block_text import Replacement, Statement


def _section(text: str, name: str) -> Statement:
    sections = block_text.parse(text).blocks(name)
    if len(sections) != 1:
        raise ValueError(f"it has {len(sections)} sections {name!r}, and needs one")
    return sections[0]


def _without(text: str, blocks: list[Statement], what: str) -> str:
    if not blocks:
        raise ValueError(f"it has no {what}")
    return block_text.replaced(text, (Replacement(block.start, block.end + 1, "") for block in blocks))


def _without_expected_votes(text: str) -> str:
    """Let Corosync count the votes of the node list, as it does by default."""
    return block_text.replaced(text, block_text.set_statement(text, _section(text, "quorum"), "expected_votes", ""))


def without_node(text: str, number: str) -> str:
    """Return ``text`` without the member whose node id is ``number``."""
    nodes = _section(text, "nodelist").blocks("node")
    found = [node for node in nodes if any((each.key, each.value) == ("nodeid", number) for each in node.settings())]
    return _without_expected_votes(_without(text, found, f"node with the nodeid {number}"))


def without_device(text: str) -> str:
    """Return ``text`` without the quorum device."""
    return _without_expected_votes(_without(text, _section(text, "quorum").blocks("device"), "quorum device"))


def with_two_node(text: str, is_on: bool) -> str:
    """Return ``text`` with or without the option ``two_node``."""
    statement = "two_node: 1" if is_on else ""
    return block_text.replaced(text, block_text.set_statement(text, _section(text, "quorum"), "two_node", statement))
