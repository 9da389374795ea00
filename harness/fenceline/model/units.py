"""Durations, sizes and bandwidths in a topology: "500ms", "1.5s", "2min"; "64M", "1G"; "1Gbit"."""

from __future__ import annotations

import math
import re
from typing import Annotated

from pydantic import BeforeValidator, PlainSerializer

_DURATION = re.compile(r"^\s*\+?(\d+(?:\.\d*)?|\.\d+)\s*(ms|s|min|h)?\s*$")
_SECONDS = {"s": 1.0, "min": 60.0, "h": 3600.0, None: 1.0}
_SIZE = re.compile(r"^\s*(\d+)\s*([KMG])(?:iB|B)?\s*$", re.IGNORECASE)
_BYTES = {"K": 2**10, "M": 2**20, "G": 2**30}
_BANDWIDTH = re.compile(r"^\s*(\d+(?:\.\d+)?)\s*([KMG])bit(?:/s)?\s*$", re.IGNORECASE)
_BITS = {"K": 10**3, "M": 10**6, "G": 10**9}


def parse_duration(value: object) -> float:
    """Return the seconds in ``value``, which is a number of seconds, or text with ms, s, min or h.

    Raises:
        ValueError: If it is not a duration.
    """
    if isinstance(value, (int, float)) and not isinstance(value, bool):
        if value < 0:
            raise ValueError("a duration can't be negative")
        if not math.isfinite(value):
            raise ValueError(f"{value} is not a duration: it must be finite")
        return float(value)
    match = _DURATION.match(value) if isinstance(value, str) else None
    if not match:
        raise ValueError(f"{value!r} is not a duration: write for example 500ms, 2s or 1min")
    # multiplying by 0.001 would make 700ms differ from 0.7s
    seconds = float(match[1] + "e-3") if match[2] == "ms" else float(match[1]) * _SECONDS[match[2]]
    return parse_duration(seconds)  # enough digits make it infinite


def parse_size(value: object) -> int:
    """Return the bytes in ``value``, which is an integer, or text with the binary prefix K, M or G.

    Raises:
        ValueError: If it is not a size.
    """
    if isinstance(value, int) and not isinstance(value, bool) and value > 0:
        return value
    match = _SIZE.match(value) if isinstance(value, str) else None
    if not match or not int(match[1]):
        raise ValueError(f"{value!r} is not a size: write for example 64M or 1G")
    return int(match[1]) * _BYTES[match[2].upper()]


def parse_bandwidth(value: object) -> int:
    """Return the bits per second in ``value``, which is text with kbit, Mbit or Gbit (decimal, as in tc(8)).

    Raises:
        ValueError: If it is not a bandwidth. A bare number is refused, because it could mean bits or bytes.
    """
    match = _BANDWIDTH.match(value) if isinstance(value, str) else None
    bits = round(float(match[1]) * _BITS[match[2].upper()]) if match else 0
    if not bits:
        raise ValueError(f"{value!r} is not a bandwidth: write for example 100Mbit or 10Gbit")
    return bits


def format_bandwidth(bits: int) -> str:
    """Format ``bits`` per second as in a topology."""
    prefix = next((prefix for prefix in "GM" if bits >= _BITS[prefix]), "k")
    return f"{bits / _BITS[prefix.upper()]:.12g}{prefix}bit"


def format_duration(seconds: float) -> str:
    """Format ``seconds`` as in a topology."""
    return f"{seconds * 1000:.12g}ms" if seconds < 1 else f"{seconds:.12g}s"


def _needs_unit(unit: str, per_second: int, smallest: int) -> BeforeValidator:
    """Return a validator that refuses a bare integer from ``smallest`` on: it may have been copied, and be in ``unit``.

    A float passes. The software takes none, and Fenceline's own code passes seconds in that form.
    """

    def check(value: object) -> object:
        is_integer = isinstance(value, int | str) and re.fullmatch(r"\s*[0-9]{1,15}\s*", str(value))
        if is_integer and (number := int(str(value))) >= smallest:
            copied = f"{number}ms" if per_second == 1000 else format_duration(number / per_second)
            raise ValueError(f"give a unit: {copied} if {number} is in {unit}, or else {number}s")
        return value

    return BeforeValidator(check)


Duration = Annotated[
    float,
    BeforeValidator(parse_duration, json_schema_input_type=str | float),
    _needs_unit("milliseconds", 1000, smallest=5000),  # a budget of 30000 would switch its check off
    PlainSerializer(format_duration, return_type=str),
]
#: Durations that the software's own configuration counts in another unit. No such setting is below 10 ms.
MillisecondSetting = Annotated[Duration, _needs_unit("milliseconds", 1000, smallest=10)]
DecisecondSetting = Annotated[Duration, _needs_unit("tenths of a second", 10, smallest=1)]
Size = Annotated[int, BeforeValidator(parse_size, json_schema_input_type=str | int)]
Bandwidth = Annotated[
    int,
    BeforeValidator(parse_bandwidth, json_schema_input_type=str),
    PlainSerializer(format_bandwidth, return_type=str),
]
