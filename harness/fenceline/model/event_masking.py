"""Masks the secrets in an event, before it is recorded or when one of an earlier format is read."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from fenceline.core.masking import KnownSecrets, mask_value
from fenceline.model.event import EVENT_TYPES, Event, FaultBegin, ScenarioBegin
from fenceline.model.saved_secrets import masked, secrets_in

#: The fields that may quote a node. The judge decides by the others.
_MESSAGE_FIELDS = frozenset(
    (
        *("change", "cleaned", "conditions", "error", "evidence", "failures", "line", "problem", "problems", "reason"),
        *("detail", "skipped", "trace"),
    )
)
#: The fields with a scenario's own words, which may quote a command.
_SCENARIO_FIELDS = frozenset(("text", "since", "later_action", "what", "why", "action", "command"))
#: The judge looks for these words in a client's error, a failed action and a command. They are never masked.
JUDGED_WORDS = ("answer", "within", "connected", "connection", "but", "stonith_admin", "register-level")
#: Neither are the words that every run and log is written in. Masking one would only show that it is the password.
_CLUSTER_WORDS = (
    *("node", "active", "standby", "cluster", "service", "master", "slave", "primary", "replica", "online", "offline"),
    *("start", "stop", "monitor", "promote", "demote", "error", "failed", "root", "the", "and"),
    *(word for kind, cls in EVENT_TYPES.items() for word in (*kind.split("."), *cls._fields)),
)


def masked_event(event: Event, secrets: KnownSecrets, hide: Callable[[Any], Any]) -> Event:
    """Return ``event`` without secrets. Those in a step or a command are added to ``secrets``.

    ``hide`` takes the parameters of a fault, which a replay needs.
    """
    data = event.data
    changes: dict[str, Any] = {}
    if isinstance(event, ScenarioBegin):  # a title identifies its scenario, and so keeps its ordinary words
        changes = {
            name: mask_value(data[name], secrets.remove_from_title) for name in ("name", "origin") if name in data
        }
    elif event.source == "scenario" or event.kind == "rc.failed":
        changes = {name: mask_value(data[name], secrets.learn_and_remove) for name in _SCENARIO_FIELDS & data.keys()}
        if event.kind == "audit" and "nodes" in data:
            changes["nodes"] = mask_value(data["nodes"], secrets.remove)
        if isinstance(arguments := data.get("arguments"), dict) and "what" in arguments:
            changes["arguments"] = arguments | {"what": mask_value(arguments["what"], secrets.remove_from_file)}
    elif isinstance(event, FaultBegin) and event.params:
        secrets.add(secrets_in({"params": data["params"]}).values)
        changes = {"params": data["params"]}
        changes = masked(changes, secrets) if event.is_manual else hide(changes)
    elif type(event) is Event:  # nothing says which fields of a plug-in's own kind are messages
        changes = mask_value(data, secrets.remove_from_title)
    changes |= {name: mask_value(data[name], secrets.remove) for name in _MESSAGE_FIELDS & data.keys()}
    if all(data[name] == value for name, value in changes.items()):
        return event
    return Event(event.t_ns, event.source, event.node, event.kind, data | changes, event.late_ns)


def secrets_of_run(topology: dict[str, Any]) -> KnownSecrets:
    """Return the secrets in the unvalidated ``topology`` of a run, and the words that its judge needs."""
    secrets = secrets_in(topology)
    secrets.add((), (*JUDGED_WORDS, *_CLUSTER_WORDS))
    return secrets
