"""Rules for a resource that is missing from its group, or from the configuration altogether."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_TAKEOVER, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.source.source_config import CibConfig


@cib_rule("lock-manager-missing", "Red Hat, Configuring GFS2; SUSE, OCFS2: DLM runs on every node", SHOWN_BY_TAKEOVER)
def check_lock_manager(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A cluster file system or shared volume group has no DLM or lvmlockd resource."""
    resources = config.cib.resources
    shared = [resource for resource in resources if resource.value("vg_access_mode") == "lvmlockd"]
    if any(re.search("controld|dlm|clvm|o2cb|cman", resource.type) for resource in resources):
        if shared and not any(re.search("lvmlock", resource.type) for resource in resources):
            yield diagnostic_at(
                shared[0].location,
                message=f"{shared[0].id}: vg_access_mode=lvmlockd, and nothing starts lvmlockd "
                "(ocf:heartbeat:lvmlockd): it never starts",
            )
        return
    dependents = (
        [resource for resource in resources if resource.type == "lvmlockd" or resource.value("fstype") == "gfs2"]
        or shared
        or [resource for resource in resources if resource.value("vg_access_mode") == "clvmd"]
    )
    if dependents:
        yield diagnostic_at(
            dependents[0].location,
            message=f"{dependents[0].id} needs DLM (ocf:pacemaker:controld), and nothing starts it: it never starts",
        )
