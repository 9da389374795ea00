"""What test_corosync.py shares with other tests."""

from __future__ import annotations


def parsed(text: str) -> dict:
    """Parse corosync.conf into nested dicts. Repeatable sections (node, interface) become lists."""
    stack = [{}]
    for line in text.splitlines():
        stripped = line.strip()
        if stripped.endswith("{"):
            name, section = stripped[:-1].strip(), {}
            if name in ("node", "interface"):
                stack[-1].setdefault(name, []).append(section)
            else:
                assert name not in stack[-1], f"{name} is there twice"
                stack[-1][name] = section
            stack.append(section)
        elif stripped == "}":
            stack.pop()
        else:
            key, _, value = stripped.partition(": ")
            assert key not in stack[-1], f"{key} is there twice"
            stack[-1][key] = value
    assert len(stack) == 1, "braces do not match"
    return stack[0]
