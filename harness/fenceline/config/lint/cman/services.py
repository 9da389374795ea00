"""Rules for the rgmanager services in cluster.conf."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import RULES, SHOWN_BY_KILL, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.equivalent_cib import with_cluster_conf_cib
from fenceline.config.source.source_config import SourceConfig
from fenceline.model import booleans

#: Pacemaker rules that also apply to rgmanager services.
_CIB_RULES = (
    "duplicate-vip",
    "disk-mounted-twice",
    "fencing-delay-protects-standby",
    "duplicate-mount-point-or-fsid",
    "fence-targets-swapped",
    "wrong-volume-group-activated",
    "order-cycle",
    "data-not-on-shared-storage",
)


@rule(
    "cman-services", "Red Hat, Cluster Administration (RHEL 6), HA services; fence device: delay", SHOWN_BY_POWER_LOSS
)
def cman_services(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """An rgmanager service has a problem that a Pacemaker rule detects, such as a shared address or disk.

    The rule translates cluster.conf to a CIB and runs the applicable Pacemaker rules on it.
    """
    if config.cluster_conf is not None and config.cib is None:
        translated = with_cluster_conf_cib(config)
        # If cman-wrong-bmc reports a fence device, fence-targets-swapped is skipped to avoid a duplicate.
        wrong_bmc_locations = {
            location for diagnostic in RULES["cman-wrong-bmc"](config, budget) for location in diagnostic.locations
        }
        for name in _CIB_RULES:
            yield from (
                diagnostic
                for diagnostic in RULES[name](translated, budget)
                if name != "fence-targets-swapped" or not wrong_bmc_locations
            )


@rule(
    "cman-no-recovery-or-autostart",
    "Red Hat, Cluster Administration (RHEL 6), HA services: recovery, autostart",
    SHOWN_BY_KILL,
)
def check_cman_service_recovery(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An rgmanager service is not recovered after a failure, or is not started with the cluster."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    for service in (service for rm in root.all("rm") for service in rm.all("service", "vm")):
        if service.get("recovery") == "disable":
            yield diagnostic_at(
                source.at(service.line),
                message=(
                    f"{service.get('name')}: recovery=disable: after a failure the service is stopped and stays down "
                    "on all nodes"
                ),
            )
        if booleans.RGMANAGER.is_false(service.get("autostart")):
            yield diagnostic_at(
                source.at(service.line),
                is_note=True,
                message=(
                    f"{service.get('name')}: autostart is off: an administrator must start the service after the "
                    "whole cluster starts"
                ),
            )
