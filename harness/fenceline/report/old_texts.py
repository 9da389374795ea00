"""Shortens the failure messages in the histories that 1.0 and 2.0 wrote, so that they have no secret.

Such a message may quote a step or a node, and neither history says which of its words are secrets: a topology's
password is there only as a checksum, and the other steps are not there at all. So a message keeps only its opening.
"""

from __future__ import annotations

import re
import shutil
from collections.abc import Container
from pathlib import Path

from fenceline.core.masking import mask
from fenceline.model.private_files import make_store, store_of
from fenceline.report.own_files import ORIGINALS

#: A word of a sentence, a verdict, or a figure.
_PLAIN = re.compile(r"[A-Za-z][a-z]{0,13}(-[a-z]{1,13})?|PASS|FAIL|UNKNOWN|INVALID|BROKEN|\d{1,4}(\.\d{1,3})?|[±→%]")
#: A program's output may follow the second colon, or the first line.
_BEFORE_OUTPUT = re.compile(r"[^:\n]*(?::[^:\n]*(?:: at least \d[^:\n]*)?)?")


def opening_of(reason: str, names: Container[str] = ()) -> str:
    """Return ``reason``, which is "CHECK: TEXT", up to its first quotation or unusual word. ``names`` are usual."""
    own_words, kept = _BEFORE_OUTPUT.match(reason), []
    assert own_words  # it may be empty
    for word in mask(own_words[0]).split(" "):
        bare = word.removeprefix("(").rstrip(".,:;)")
        if not (_PLAIN.fullmatch(bare) or bare in names):
            break
        kept.append(word)
    opening = " ".join(kept)
    if opening == reason:
        return reason
    # The overview tells a late failover from other failures by this word.
    rest = "... budget ..." if "budget" in reason and "budget" not in opening else "..."
    return f"{opening} {rest}".lstrip()


def keep_original(path: Path) -> Path:
    """Copy the file ``path`` into the private store before it is converted, and return the copy.

    Raises:
        OSError: If it cannot be copied.
    """
    store = store_of(path)
    make_store(store)
    copy = store / ORIGINALS / path.name
    copy.parent.mkdir(exist_ok=True)
    while copy.exists() and copy.read_bytes() != path.read_bytes():  # the user's store serves several projects
        copy = copy.with_name(f"{copy.name}~")
    shutil.copyfile(path, copy)
    return copy
