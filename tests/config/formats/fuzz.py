"""Random corruption of a configuration file."""

import random
import re

_INSERTED = ("{", "}", '"', "'", ";", "::", "\n", "<", ">", "/", "0", "\0", "é", "$", "(", "[", "=", ":", "-", "\\\n")
_ODD_NUMBERS = ("²", "٣", "0", "-1", "1.5", "08", "nan", "inf", "1e999", "9" * 400, "9" * 5000)


def corrupt(rng: random.Random, text: str) -> str:
    """Return ``text`` truncated, or with something deleted, added, moved or changed."""
    at = rng.randrange(len(text) or 1)
    lines, words = text.splitlines(), re.findall(r"[\w#.-]+", text) or [""]
    line = rng.randrange(len(lines) or 1)
    number = rng.choice(re.findall(r"\d+", text) or ["0"])
    return rng.choice(
        (
            lambda: text[:at],
            lambda: text[:at] + text[at + rng.randrange(1, 40) :],
            lambda: text[:at] + rng.choice(_INSERTED) + text[at:],
            lambda: re.sub(r"\d+", lambda match: rng.choice([match[0], "", "x", "99999999999"]), text),
            lambda: "\n".join(rng.sample(lines, len(lines))),
            lambda: "\n".join((*lines[:line], *lines[line + 1 :])),
            lambda: "\n".join((*lines[: line + 1], *lines[line:])),
            lambda: text.replace(rng.choice(words), rng.choice(words)),
            lambda: text[:at] + re.sub(r" .*", "", text[at:], count=1),
            lambda: re.sub(rf"(?<![\w.]){number}(?![\d.])", rng.choice(_ODD_NUMBERS), text),
        )
    )()
