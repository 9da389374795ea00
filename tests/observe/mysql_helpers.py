"""What test_mysql.py shares with other tests."""

from __future__ import annotations

from fenceline.observe.dialogue import Answer


def run_dialogue(dialogue, raw, step):
    """Feed ``raw`` to a dialogue in chunks of ``step`` bytes. Return all that it sends, and its answer."""
    sent = b""
    for index in range(0, len(raw), step):
        response = dialogue.feed(raw[index : index + step])
        if isinstance(response, Answer):
            return sent, response
        sent += response
    return sent, None
