"""Helpers for status commands whose output is divided into sections by ``-- NAME`` lines."""

from __future__ import annotations

from collections.abc import Iterable

#: Shell commands that each print one section.
ADDRESSES_COMMAND = "echo -- addresses; ip -o addr show -tentative"
SOCKETS_COMMAND = "echo -- sockets; cat /proc/net/tcp*"  # tcp6 exists only with IPv6
_LISTEN = "0A"  # the socket state in /proc/net/tcp


def split_sections(text: str) -> tuple[list[list[str]], dict[str, list[str]]]:
    """Return the tokens of each line before the first section, and {section name: its lines}."""
    head, *rest = text.split("\n-- ")
    head_tokens = [line.split() for line in head.splitlines() if line.strip()]
    return head_tokens, {name: body.splitlines() for name, _, body in (section.partition("\n") for section in rest)}


def parse_addresses(lines: Iterable[str]) -> frozenset[str]:
    """Return the usable addresses in the output of ``ADDRESSES_COMMAND``."""
    return frozenset(fields[3].split("/")[0] for line in lines if len(fields := line.split()) > 3)


def listening_ports(lines: list[str]) -> frozenset[int]:
    """Return the listening TCP ports in the output of ``SOCKETS_COMMAND``."""
    # After the heading, each line has a number, the local ADDRESS:PORT in hex, the remote one, and the state.
    return frozenset(
        int(fields[1].rpartition(":")[2], 16)
        for line in lines[1:]
        if len(fields := line.split(None, 4)) > 3 and fields[3] == _LISTEN
    )
