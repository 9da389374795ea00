"""Resources of a CIB: whether their death is noticed, what becomes of it, and whether they get their time."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.source.agent_catalog import LOCK_MANAGER_AGENTS, LONG_MONITOR_INTERVALS_S
from fenceline.config.source.typos import intended_name
from fenceline.config.source.cib_view import Primitive
from fenceline.config.lint.diagnostic import SHOWN_BY_KILL, SHOWN_BY_REJOIN, SHOWN_BY_STANDBY, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.source.custom_agents import minimum_timeout_s
from fenceline.config.formats.cib.agent_defaults import advised_timeout_s, advised_monitor_intervals
from fenceline.config.formats.cib.values import is_true, score_or_zero, parse_seconds
from fenceline.config.lint.spelling import misspelt

#: A threshold as large as that is never reached: it is none.
_NEVER = 1000
_HELPERS = ("MailTo", "anything", "Dummy", "ClusterMon", "ping", "pingd", "portblock", "sysinfo", "SysInfo",
            "drbd-attr", "attribute", "HealthCPU", "HealthIOWait", "HealthSMART", "NodeUtilization", "VIPArip",
            "SendArp", "azure-events", "azure-events-az", "nfsnotify",
            "SAPStartSrv")


def _resources(config: SourceConfig) -> list[Primitive]:
    return config.cib.resources if config.cib else []


@rule("no-monitor", "Pacemaker Explained, resource operations: monitor", SHOWN_BY_KILL)
def no_monitor(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource that is never looked at."""
    for one in _resources(config):
        if one.type in _HELPERS:
            continue
        told = one.ops("monitor")
        promotes = one.clone is not None and config.cib.is_promotable(one.clone.get("id"))
        if not any(op.interval > 0 and (promotes or op.role.lower() in ("", "started")) for op in told):
            strange = next((op for op in one.operations if intended_name(op.name, ("monitor",))), None) if not told else None
            role = next((op.role for op in told if op.interval > 0), "")
            what = f"its monitor is of the role {role}, which it never has" if role else \
                "its monitor has no interval" if told else \
                f"there is no operation {strange.name}" if strange else "it has no monitor"
            yield diagnostic_at(told[0].location if told else strange.location if strange else one.location,
                     message=f"{one.id}: {what}: nobody notices its death")


@cib_rule("promoted-not-monitored", "Pacemaker Explained, Monitoring Resources: each role has its own monitor", SHOWN_BY_KILL)
def promoted(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A monitor without a role is not of the promoted instance; two of one interval are one."""
    for one in _resources(config):
        if one.clone is None or not config.cib.is_promotable(one.clone.get("id")):
            continue
        told = [op for op in one.ops("monitor") if op.interval > 0]
        mine = [op for op in told if op.role.lower() in ("master", "promoted")]
        others = [op.interval for op in told if op not in mine]
        if config.cib.by_pcs and advised_timeout_s(one.agent, "monitor") is None and [
                (op.interval, op.timeout) for op in told] in ([(10, 20)], [(60, 20)]):
            continue  # nobody wrote it: pcs adds it where it does not know the agent; theirs takes what the agent says
        if told and not mine:
            yield diagnostic_at(told[0].location, message=f"{one.id}: no monitor of the promoted role: nobody notices the death of the "
                                         "instance that serves")
        elif mine and all(op.interval in others for op in mine):
            yield diagnostic_at(mine[0].location, *(op.location for op in told if op not in mine and op.interval == mine[0].interval),
                     message=f"{one.id}: both roles are looked at every {mine[0].interval:g} s: Pacemaker "
                                         "takes one of two monitors of the same interval; they must differ")


@rule("slow-monitor", "Pacemaker Explained, resource operations: interval", SHOWN_BY_KILL)
def slow_monitor(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """A monitor that comes later than the service may be away."""
    for one in _resources(config):
        told = [op for op in one.ops("monitor") if op.interval > 0 and one.type not in _HELPERS]
        seldom = max(advised_monitor_intervals(one.kind, one.type).values())  # its agent's own advice is enough
        if told and min(op.interval for op in told) > max(budget, LONG_MONITOR_INTERVALS_S.get(one.agent, seldom)):
            op = min(told, key=lambda op: op.interval)
            yield diagnostic_at(op.location, message=f"{one.id}: monitor every {op.interval:g} s, budget {budget:g} s: its death is "
                                    f"noticed after up to {op.interval:g} s")


@rule("ignored-failure", "Pacemaker Explained, resource operations: on-fail", SHOWN_BY_KILL)
def ignored(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A failure that is noticed, and nothing is done."""
    for one in _resources(config):
        for op in one.operations:
            if op.on_fail == "ignore" and op.name in ("monitor", "start", "stop", "promote", "demote"):
                yield diagnostic_at(op.on_fail_location, message=f"{one.id}: {op.name} with on-fail=ignore: what fails is left as it is, and "
                                        "the rest goes on beside it")
            elif op.on_fail in ("block", "stop") and op.name in ("monitor", "start"):
                what = "what died stays dead" if op.name == "monitor" else "what does not start on one node is tried " \
                                                                           "on no other"
                yield diagnostic_at(op.on_fail_location, message=f"{one.id}: {op.name} with on-fail={op.on_fail}: {what} until somebody "
                                           "cleans up")


@rule("stop-blocks", "Pacemaker Explained, resource operations: on-fail of stop is fence where fencing is on",
      SHOWN_BY_STANDBY)
def stop_blocks(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A stop that fails is not fenced."""
    for one in _resources(config):
        for op in one.ops("stop"):
            if op.on_fail == "block" and config.cib.is_on("stonith-enabled", True):
                yield diagnostic_at(op.on_fail_location, message=f"{one.id}: stop with on-fail=block: when it fails, the service stays half "
                                        "stopped where it is, and nobody is fenced for it")


@rule("short-timeout", "the agent's own metadata; systemd's DefaultTimeoutStopSec", SHOWN_BY_STANDBY)
def short_timeout(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Less time than the agent advises. A unit is asked in no time, whatever systemd advises."""
    for one in _resources(config):
        short = [(op, time) for op in one.operations if op.name not in ("meta-data", "validate-all")
                 and (one.kind, op.name) != ("systemd", "monitor")
                 and (time := minimum_timeout_s(config, one, op.name)) and op.timeout < time
                 and (op.has_explicit_timeout or not config.cib.by_pcs or "timeout" in config.cib.op_defaults)]
        if short:
            told = dict.fromkeys(f"{op.name} has {op.timeout:g} s{'' if op.has_explicit_timeout else ' by default'} (the "
                                 f"advice is {time:g} s)" for op, time in short)
            yield diagnostic_at(*(op.location for op, _ in short), message=f"{one.id} ({one.agent}): {', '.join(told)}")


@rule("missing-timeout", "Pacemaker Explained, resource operations: timeout is 20 s by default", SHOWN_BY_STANDBY)
def missing_timeout(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """No start or stop is said, and the default is less than the agent advises."""
    told, place = config.cib.op_defaults.get("timeout", ("20", "")) if config.cib else ("20", "")
    usual = parse_seconds(told) or 20.0
    found: list[tuple[str, str]] = []
    for one in _resources(config):
        if config.cib.by_pcs:
            continue
        missing = [(action, time) for action in ("start", "stop") if not one.ops(action)
                   and (time := minimum_timeout_s(config, one, action)) and time > usual]
        if missing:
            whose = "by default" if place else "of Pacemaker's own"
            text = " and ".join(f"{action} has {usual:g} s {whose} (the advice is {time:g} s)"
                                for action, time in missing)
            found.append((one.location, f"{one.id} ({one.agent}): {text}"))
    if place and found:  # one line is to blame
        yield diagnostic_at(place, *(where for where, _ in found), message="; ".join(text for _, text in found))
    else:
        yield from (diagnostic_at(where, message=text) for where, text in found)


@rule("threshold-without-expiry", "Pacemaker Explained, meta attributes: migration-threshold, failure-timeout", SHOWN_BY_KILL)
def threshold(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Failures that are counted for ever: one day no node is left."""
    places: dict[str, list[str]] = {}
    for one in _resources(config):
        value, place = one.meta.get("migration-threshold", ("", ""))
        expiry = one.meta.get("failure-timeout", ("0", ""))[0].strip("0smhin ")
        if 0 < score_or_zero(value) < _NEVER and not expiry and "failure-timeout" not in misspelt(config):
            places.setdefault(place, []).append(one.id)
    for place, names in places.items():
        yield diagnostic_at(place, message=f"migration-threshold without failure-timeout ({', '.join(names)}): failures are counted "
                             "for ever; when each node has had its share, the service runs nowhere until somebody "
                             "cleans up")


@rule("threshold-never-reached", "Pacemaker Explained, meta attributes: failure-timeout", SHOWN_BY_KILL)
def never_reached(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A failure is forgotten before the next one can be noticed."""
    places: dict[str, list[str]] = {}
    for one in _resources(config):
        limit, _ = one.meta.get("migration-threshold", ("", ""))
        value, place = one.meta.get("failure-timeout", ("", ""))
        every = min((op.interval for op in one.ops("monitor") if op.interval > 0), default=0.0)
        if 1 < score_or_zero(limit) < _NEVER and 0 < (parse_seconds(value) or 0.0) <= every:
            places.setdefault(place, []).append(f"{one.id} (monitor every {every:g} s)")
    for place, names in places.items():
        yield diagnostic_at(place, message=f"failure-timeout is not longer than the monitor's interval of {', '.join(names)}: each "
                             "failure is forgotten before the next one is seen, and migration-threshold is never "
                             "reached")


@rule("first-monitor-late", "Pacemaker Explained, resource operations: start-delay", SHOWN_BY_KILL)
def late(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """A monitor that waits after the start."""
    for one in _resources(config):
        for op in (op for block in one.element.all("operations") for op in block.all("op")):
            wait = parse_seconds(op.get("start-delay")) or 0.0
            if op.get("name") == "monitor" and wait > max(budget, 120.0) and one.type not in _HELPERS:
                yield diagnostic_at(config.cib.at(op), message=f"{one.id}: start-delay of {wait:g} s: so long after each start no "
                                                   "monitor runs")


@cib_rule("start-tried-for-ever", "Pacemaker Explained, cluster options: start-failure-is-fatal",
          "the service can't start any more where it is")
def tried_for_ever(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A start that fails is tried again on the same node, and nowhere else."""
    never: dict[str, list[str]] = {}
    for one in _resources(config):
        value, place = one.meta.get("migration-threshold", ("", ""))
        if value.strip() == "0":  # unlike INFINITY, which a start that failed has reached
            never.setdefault(place, []).append(one.id)
    for place, names in never.items():
        yield diagnostic_at(place, message=f"migration-threshold is 0 ({', '.join(names)}): no failure is ever too many: where a "
                             "start fails, it is tried again for ever, and never on another node")
    told = config.option("start-failure-is-fatal")
    if told is None or config.cib.is_on("start-failure-is-fatal", True):
        return
    names = [one.id for one in _resources(config) if not 0 < score_or_zero(one.meta.get(
        "migration-threshold", ("0", ""))[0]) < _NEVER and one.id not in sum(never.values(), [])]
    if names:
        yield diagnostic_at(told.location, message=f"start-failure-is-fatal is off, and {', '.join(names)} has no migration-threshold: "
                                  "where a start fails, it is tried again for ever, and never on another node")


@cib_rule("clone-not-interleaved", "Pacemaker Explained, clones: interleave", SHOWN_BY_REJOIN)
def interleave(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A clone that depends on another: the return of one node restarts it everywhere."""
    cib = config.cib
    told = dict.fromkeys((first, then) for one in cib.constraints("rsc_order")
                         if one.get("kind", "Mandatory").lower() == "mandatory" for then, first in cib.dependencies(one))
    for first, then in told:
        if first in cib.clones and then in cib.clones and first != then:
            meta = {**cib.defaults, **cib.meta_of(cib.clones[then])}
            # a single instance is started and stopped with what it needs, wherever others are
            alone = meta.get("clone-max", ("", ""))[0] == "1"
            if not alone and not is_true(meta, "interleave", False) and "interleave" not in misspelt(config):
                yield diagnostic_at(cib.at(cib.clones[then]), message=(
                    f"the clone of {_inner(cib.clones[then])} has no interleave=true and comes after {first}: each "
                    f"instance waits for those of {first} on all nodes; when a node returns, it is stopped and started "
                    "on the others too"))


def _inner(clone: object) -> str:
    return next((one.get("id") for one in clone.children if one.get("id") and one.tag in ("group", "primitive")),
                clone.get("id"))


@rule("locks-not-fenced", "dlm_controld(8); Red Hat, Configuring GFS2: on-fail=fence", SHOWN_BY_KILL)
def locks(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """DLM's death can't be mended but by fencing."""
    for one in _resources(config):
        if one.type in LOCK_MANAGER_AGENTS and one.type != "lvmlockd":
            for op in one.ops("monitor"):
                if op.on_fail in ("restart", "stop"):
                    yield diagnostic_at(op.location, message=f"{one.id}: monitor with on-fail={op.on_fail}: the locks of a dlm that "
                                            "died are let go by fencing its node only", is_note=True)


