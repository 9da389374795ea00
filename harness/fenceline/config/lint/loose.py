"""A resource that was forgotten when the others were put together: it may be on another node than they are."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.source.agent_catalog import ADDRESS_AGENTS, STORAGE_AGENTS, WEB_SERVER
from fenceline.config.source.cib_view import Cib, Primitive
from fenceline.config.lint.diagnostic import SHOWN_BY_TAKEOVER, Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.lint.needs import HELPER_AGENTS, misspelled_groups

#: crm cluster init makes an admin-ip, which needs nothing.
_FOR_PEOPLE = re.compile("adm|mgmt|manag|hawk|monitor", re.IGNORECASE)


def _alone(cib: Cib) -> list[Primitive]:
    """Resources with nothing else in their group, and in no clone, that no constraint names, not even by a
    location."""
    placed = {name for one in cib.constraints("rsc_location") for name in cib.location_targets(one)}
    torn = misspelled_groups(cib)  # that is told
    return [one for one in cib.resources if one.clone is None and len(cib.primitives_in[one.top_level_id]) == 1 and not one.is_remote
            and one.top_level_id not in torn and not {one.id, one.top_level_id} & (cib.constrained_ids | placed)]


def _lacks(cib: Cib, one: Primitive, group: list[Primitive], proxied: bool) -> str:
    """What ``group`` is without, which ``one`` would be; "" where it needs nothing of the kind."""
    services = [part for part in group if part.type not in (*STORAGE_AGENTS, *HELPER_AGENTS)]
    if one.type in ADDRESS_AGENTS:
        has = any(part.type in (*ADDRESS_AGENTS, *HELPER_AGENTS) for part in group)
        if any(part.value("ip") == one.value("ip") for part in group) or (has and _FOR_PEOPLE.search(one.id)):
            return ""  # it is there twice, or it is that of the cluster's own pages
        return "" if not services else "an address" if not has else "this address, though another one"
    if one.type == "iscsi":
        disks = [part for part in group if part.value("device").startswith("/dev/") or part.type == "LVM-activate"]
        return "the disk that it mounts" if disks and not any(part.type in ("iscsi", "drbd") for part in group) else ""
    if one.type in (*STORAGE_AGENTS, *HELPER_AGENTS):
        return ""
    waits = any(part.type in ADDRESS_AGENTS for part in group) and any(part.type == "Filesystem" for part in group)
    proxies = services and all(WEB_SERVER.match(part.type) for part in services)
    return "a service" if waits and not services else "what its proxy asks" if proxied and proxies else ""


@cib_rule("left-alone", "Pacemaker Explained, groups and colocation: what is not bound is placed by itself",
          SHOWN_BY_TAKEOVER)
def left_alone(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """One resource beside the only group, which lacks just that."""
    cib = config.cib
    groups = [members for name, members in cib.primitives_in.items() if name == members[0].top_level_id and len(members) > 1
              and name not in cib.clones]
    alone = [one for one in _alone(cib) if one.type not in ("ping", "pingd")]
    proxied = any(re.search(r"proxy_pass\s+https?://(127\.|localhost)", one.source.text) for one in config.service_files)
    if len(groups) == 1 and len(alone) == 1 and not cib.clones and (what := _lacks(cib, alone[0], groups[0], proxied)):
        yield diagnostic_at(alone[0].location, message=f"{alone[0].id} is bound to nothing, and {groups[0][0].top_level_id} has not {what}: the "
                                      "two may be on different nodes")


@cib_rule("locks-missing", "Red Hat, Configuring GFS2; SUSE, OCFS2: DLM runs on every node", SHOWN_BY_TAKEOVER)
def locks(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A cluster's file system, or its volumes, without who keeps their locks."""
    resources = config.cib.resources
    shared = [one for one in resources if one.value("vg_access_mode") == "lvmlockd"]
    if any(re.search("controld|dlm|clvm|o2cb|cman", one.type) for one in resources):
        if shared and not any(re.search("lvmlock", one.type) for one in resources):
            yield diagnostic_at(shared[0].location, message=f"{shared[0].id}: vg_access_mode=lvmlockd, and nothing starts lvmlockd "
                                           "(ocf:heartbeat:lvmlockd): it never starts")
        return
    needs = [one for one in resources if one.type == "lvmlockd" or one.value("fstype") == "gfs2"] or shared or [
        one for one in resources if one.value("vg_access_mode") == "clvmd"]
    if needs:
        yield diagnostic_at(needs[0].location, message=f"{needs[0].id} needs DLM (ocf:pacemaker:controld), and nothing starts it: it "
                                      "never starts")
