"""What a plug-in needs to add a fault, an invariant, an application, a stack, a driver, a lint rule or storage."""

from typing import TYPE_CHECKING

from fenceline.core.lazy_exports import lazy_getattr

_ORIGINS = {
    "fault": "faults.base:fault",
    "Fault": "faults.base:Fault",
    "OnNode": "faults.base:OnNode",
    "OnCluster": "faults.base:OnCluster",
    "wait_for_event": "faults.base:wait_for_event",
    "ClusterHandle": "faults.cluster_handle:ClusterHandle",
    "StepText": "faults.step_text:StepText",
    "Count": "faults.parameters:Count",
    "Choice": "faults.parameters:Choice",
    "Node": "faults.parameters:Node",
    "Percent": "faults.parameters:Percent",
    "Seconds": "faults.parameters:Seconds",
    "Service": "faults.parameters:Service",
    "Impact": "model.impact:Impact",
    "is_event": "model.event:is_event",
    "invariant": "judge.registry:invariant",
    "Tally": "judge.check_results:Tally",
    "History": "judge.timeline.history:History",
    "first": "judge.timeline.history:first",
    "Interval": "judge.timeline.intervals:Interval",
    "POWER": "judge.timeline.node_states:POWER",
    "PAUSED": "judge.timeline.node_states:PAUSED",
    "addresses": "judge.timeline.resources:addresses",
    "CheckResult": "model.verdict:CheckResult",
    "Verdict": "model.verdict:Verdict",
    "SECOND": "core.clock:SECOND",
    "declare": "model.declared_daemons:declare",
    "DaemonKind": "model.daemon:DaemonKind",
    "StackModel": "model.stack:StackModel",
    "StorageKind": "model.storage:StorageKind",
    "DRIVERS": "machines.kinds:DRIVERS",
    "RealTimeKind": "machines.kinds:RealTimeKind",
    "rule": "config.lint.diagnostic:rule",
    "diagnostic_at": "config.lint.diagnostic:diagnostic_at",
    "SHOWN_BY_POWER_LOSS": "config.lint.diagnostic:SHOWN_BY_POWER_LOSS",
}

if TYPE_CHECKING:
    from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS as SHOWN_BY_POWER_LOSS
    from fenceline.config.lint.diagnostic import diagnostic_at as diagnostic_at
    from fenceline.config.lint.diagnostic import rule as rule
    from fenceline.core.clock import SECOND as SECOND
    from fenceline.faults.base import Fault as Fault
    from fenceline.faults.base import OnCluster as OnCluster
    from fenceline.faults.base import OnNode as OnNode
    from fenceline.faults.base import fault as fault
    from fenceline.faults.base import wait_for_event as wait_for_event
    from fenceline.faults.cluster_handle import ClusterHandle as ClusterHandle
    from fenceline.faults.parameters import Choice as Choice
    from fenceline.faults.parameters import Count as Count
    from fenceline.faults.parameters import Node as Node
    from fenceline.faults.parameters import Percent as Percent
    from fenceline.faults.parameters import Seconds as Seconds
    from fenceline.faults.parameters import Service as Service
    from fenceline.faults.step_text import StepText as StepText
    from fenceline.judge.check_results import Tally as Tally
    from fenceline.judge.registry import invariant as invariant
    from fenceline.judge.timeline.history import History as History
    from fenceline.judge.timeline.history import first as first
    from fenceline.judge.timeline.intervals import Interval as Interval
    from fenceline.judge.timeline.node_states import PAUSED as PAUSED
    from fenceline.judge.timeline.node_states import POWER as POWER
    from fenceline.judge.timeline.resources import addresses as addresses
    from fenceline.machines.kinds import DRIVERS as DRIVERS
    from fenceline.machines.kinds import RealTimeKind as RealTimeKind
    from fenceline.model.daemon import DaemonKind as DaemonKind
    from fenceline.model.declared_daemons import declare as declare
    from fenceline.model.event import is_event as is_event
    from fenceline.model.impact import Impact as Impact
    from fenceline.model.stack import StackModel as StackModel
    from fenceline.model.storage import StorageKind as StorageKind
    from fenceline.model.verdict import CheckResult as CheckResult
    from fenceline.model.verdict import Verdict as Verdict
else:
    __all__, __getattr__ = list(_ORIGINS), lazy_getattr(__name__, _ORIGINS)
