"""The commands ``fault list``, ``fault inject`` and ``fault heal``."""

from __future__ import annotations

import argparse
import json
import re
import textwrap
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from fenceline.cli.commands.cluster import log_progress
from fenceline.cli.commands.formatting import fault_text, print_json
from fenceline.core.errors import FaultError
from fenceline.faults.parameters import default_of, help_of, parse_parameters, types_of
from fenceline.lab import control

if TYPE_CHECKING:
    from fenceline.faults import Fault

_FAULT_TIMEOUT_S = 900.0  # Healing may have to wait for an emulated machine to boot.


def describe(cls: type[Fault]) -> list[str]:
    """Return the lines of ``fault list`` for the fault class ``cls``: its usage, its summary and its parameters."""
    defaults = {name: default_of(cls, name) for name in types_of(cls)}
    arguments = [
        f"{name}={name.upper()}" if default is None else f"[{name}={default}]" for name, default in defaults.items()
    ]
    first_paragraph = " ".join((cls.__doc__ or "").strip().partition("\n\n")[0].split())
    summary = re.sub(
        r"``(\w+)``", lambda match: match[1].upper(), re.split(r"(?<=[.])\s(?=[A-Z`])", first_paragraph)[0]
    )
    return [
        " ".join([cls.name, *arguments]),
        *textwrap.wrap(summary, 116, initial_indent="    ", subsequent_indent="    ", break_on_hyphens=False),
        *[f"      {name}: {help_of(cls, name)}" for name in defaults],
    ]


def parameters_of(cls: type[Fault], pairs: Sequence[str]) -> dict[str, Any]:
    """Parse ``KEY=VALUE`` arguments as the typed parameters of the fault class ``cls``.

    Raises:
        FaultError: If one is malformed, unknown, repeated or missing.
    """
    types = types_of(cls)
    usage = describe(cls)[0]
    values: dict[str, str] = {}
    for pair in pairs:
        key, separator, value = pair.partition("=")
        if not separator or key not in types or not value:
            raise FaultError(f"{pair!r} is not key=value with a parameter of {cls.name}; write: {usage}")
        if key in values:
            raise FaultError(f"{key} is given twice; write: {usage}")
        values[key] = value
    missing = [name for name in types if name not in values and default_of(cls, name) is None]
    if missing:
        raise FaultError(f"{cls.name} needs {', '.join(missing)}; write: {usage}")
    try:
        return parse_parameters(cls, values)
    except ValueError as error:
        raise FaultError(f"fault {cls.name}: {error}; write: {usage}") from error


def fault_class(name: str) -> type:
    """Return the class of the fault ``name``.

    Raises:
        FaultError: If there is none.
    """
    from fenceline.faults import FAULTS

    if name not in FAULTS:
        raise FaultError(f"{FAULTS.unknown_message(name)} (see `fenceline cluster fault list`)")
    return FAULTS[name]


def _as_json(cls: type[Fault]) -> dict[str, Any]:
    parameters = [
        {"name": name, "default": default_of(cls, name), "help": help_of(cls, name)} for name in types_of(cls)
    ]
    return {"name": cls.name, "description": " ".join((cls.__doc__ or "").split()), "parameters": parameters}


def list_faults(args: argparse.Namespace) -> int:
    """Print the faults whose names contain ``args.word``."""
    from fenceline.faults import FAULTS

    chosen = [name for name in FAULTS if args.word in name]
    if not chosen:
        raise FaultError(f"no fault has {args.word!r} in its name; `fenceline cluster fault list` shows them all")
    if args.json:
        print_json([_as_json(FAULTS[name]) for name in chosen])
    else:
        print("\n".join(line for name in chosen for line in describe(FAULTS[name])))
    return 0


def inject(args: argparse.Namespace) -> int:
    """Inject a fault, and wait until it is confirmed."""
    from fenceline.faults import make_fault

    parameters = parameters_of(fault_class(args.name), args.parameters)
    make_fault(args.name, **parameters)  # Report invalid values before looking for a cluster.
    info = control.find(args.cluster)
    log_progress(f"injecting {args.name}, and waiting for its confirmation")
    injected = control.request(info, "inject", _FAULT_TIMEOUT_S, fault=args.name, parameters=parameters)
    print(json.dumps(injected) if args.json else f"fault {fault_text(injected)}")
    return 0


def heal(args: argparse.Namespace) -> int:
    """Heal one fault, or all."""
    info = control.find(args.cluster)
    log_progress("healing, and waiting for the confirmation")
    healed = control.request(info, "heal", _FAULT_TIMEOUT_S, fault=args.fault)
    for fault in healed:
        print(f"healed {fault['id']}: {fault['fault']} after {fault['age_s']:.1f} s")
    if not healed:
        print("no fault is active")
    return 0
