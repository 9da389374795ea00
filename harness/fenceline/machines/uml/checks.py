"""The host checks of the UML driver."""

from __future__ import annotations

from fenceline.machines.doctor.checks import program_check

_DRIVER_NAME = "uml"

CHECKS = (program_check("uml_mconsole", "uml-utilities", "makes UML machines panic", _DRIVER_NAME),)
