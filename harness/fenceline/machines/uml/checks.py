"""What machines from User-Mode Linux need of a host."""

from __future__ import annotations

from fenceline.host.checks import program

_NAME = "uml"

CHECKS = (
    program("linux.uml", "user-mode-linux", "the kernel to fall back on if no newer one can be fetched"),
    program("uml_mconsole", "uml-utilities", "makes UML machines panic", _NAME),
)
