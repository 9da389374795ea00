"""The nodes' own storage against what the cluster's agents ask of it: lvm.conf, mdadm.conf, mkfs.gfs2."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, SHOWN_BY_REJOIN, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig, nodes_of
from fenceline.config.convert.cibvalues import is_true


@rule("lvm-settings", "lvm.conf(5): system_id_source, use_lvmlockd; ocf_heartbeat_LVM-activate(7)", SHOWN_BY_POWER_LOSS)
def lvm(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A volume group that is locked in a way which LVM is told not to know."""
    modes = {one.value("vg_access_mode") for one in config.cib.resources} if config.cib else set()
    wrong = [(r'system_id_source\s*=\s*"?none', "system_id", "no node has a system ID, and none may have the group")
             ] if "system_id" in modes else []
    wrong += [(r"use_lvmlockd\s*=\s*0", "lvmlockd", "LVM does not ask for locks, and refuses the shared group")
              ] if "lvmlockd" in modes else []
    wrong += [(r'extra_system_ids\s*=\s*\[\s*"', "system_id", "this node takes groups that are another one's: two "
               "nodes may have one at once")] if "system_id" in modes else []
    wrong += [(r'(global_)?filter\s*=\s*\[\s*"r(.)\.\*\2"\s*,?\s*\]', mode, "LVM looks at no disk at all, and "
               "finds the group nowhere") for mode in sorted(modes - {""})[:1]]
    for source, number, line in numbered_lines(config.service_files):
        for pattern, mode, why in wrong:
            if re.match(rf"\s*(?:global/)?{pattern}", line):
                yield diagnostic_at(source.at(number), message=f"{line.strip()}, and vg_access_mode is {mode}: {why}")


@cib_rule("volume-group-at-boot", "lvm.conf(5): auto_activation_volume_list, volume_list; Red Hat, Configuring HA LVM",
          SHOWN_BY_REJOIN)
def activated(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A volume group of the cluster's that each node activates when it boots, or that none may activate."""
    managed = [one for one in config.cib.resources if one.type in ("LVM", "LVM-activate")]
    groups = {one.value("vgname") or one.value("volgrpname") for one in managed} - {""}
    # rgmanager does it by tags, unless clvmd locks
    by_tags = config.cluster_conf is not None and not any(
        re.match(r"\s*(?:global/)?locking_type\s*=\s*3", line) for _, _, line in numbered_lines(config.service_files))
    # by its tag a node knows which groups are its own, if it is to take no others
    tagged = {one.value("vgname") or one.value("volgrpname") for one in managed
              if one.value("vg_access_mode") == "tagging" or is_true(one.parameters, "exclusive", False)
              or by_tags} - {""}
    for file in config.service_files if tagged else ():
        begun = re.search(r"^\s*activation\s*\{", file.source.text, re.MULTILINE)
        if begun and not re.search(r"^\s*volume_list\s*=", file.source.text, re.MULTILINE):
            yield diagnostic_at(file.source.at(file.source.line_of(begun.end() - 1)),
                     message=f"no volume_list: every node that boots activates {' '.join(sorted(tagged))}, whatever its "
                          "tag is: two nodes have it at once")
    for source, number, line in numbered_lines(config.service_files if groups else ()):
        match = re.match(r"\s*(?:activation/)?(auto_activation_volume_list|volume_list)\s*=\s*\[([^]]*)\]", line)
        named = set(re.findall(r'"([^"/]+)', match[2])) if match else set()
        if match and match[1].startswith("auto") and groups & named:
            yield diagnostic_at(source.at(number), message=f"{' '.join(sorted(groups & named))} is activated by every node "
                                             "that boots, and is the cluster's: two nodes have it at once")
        elif match and match[1] == "volume_list" and tagged & named:
            yield diagnostic_at(source.at(number), message=f"{' '.join(sorted(tagged & named))} is in volume_list: every node that "
                                             "boots activates it, whatever its tag is: two nodes have it at once")
        elif match and match[1] == "volume_list" and not any(name.startswith("@") for name in named) \
                and groups - named and not any("tagging" in one.value("vg_access_mode")
                                               for one in config.cib.resources):
            yield diagnostic_at(source.at(number), message=f"{' '.join(sorted(groups - named))} is not in volume_list: LVM "
                                             "activates it on no node")


@rule("clvmd-locks-alone", "Red Hat, LVM Administration (RHEL 6), clvmd: locking_type", SHOWN_BY_POWER_LOSS)
def alone(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Volumes that all nodes have at once, and each changes as if it were alone."""
    source, root = config.cluster_conf or (None, None)
    shared = next((one for one in root.walk() if one.tag == "clusterfs" and re.match(
        r"/dev/(?!mapper/mpath|sd|disk|emcpower)[\w-]+/", one.get("device"))), None) if root else None
    for its, number, line in numbered_lines(config.service_files if shared is not None else ()):
        if re.match(r"\s*(?:global/)?locking_type\s*=\s*1\b", line):
            yield diagnostic_at(its.at(number), message=f"locking_type is 1, and all nodes have {shared.get('device')}: LVM does not "
                                          "ask clvmd (3): two nodes change the volume group at once")


@rule("array-at-boot", "mdadm.conf(5): ARRAY, AUTO; ocf_heartbeat_mdraid(7): mdadm_conf", SHOWN_BY_REJOIN)
def array(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An array of the cluster's that every node assembles when it boots."""
    mine = {one.value("md_dev") or one.value("raiddev"): one for one in (config.cib.resources if config.cib else ())
            if one.type in ("mdraid", "Raid1")}
    for source, number, line in numbered_lines(one for one in config.service_files if (one.path_on_node or one.name).endswith("mdadm.conf")):
        match = re.match(r"\s*ARRAY\s+(/dev/\S+)", line)
        if match and match[1] in mine:
            yield diagnostic_at(source.at(number), message=f"{match[1]} is assembled by every node that boots, and is the cluster's "
                                             f"({mine[match[1]].id}): two nodes write to its disks")


@rule("gfs2-made-otherwise", "mkfs.gfs2(8): -t CLUSTER:NAME, -j JOURNALS; mkfs.ocfs2(8): --cluster-name, -N SLOTS",
      SHOWN_BY_POWER_LOSS)
def gfs2(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A file system of another cluster, or with fewer journals than there are nodes."""
    told = config.corosync.last("totem", "cluster_name") if config.corosync else None
    for source, number, line in numbered_lines(config.files):
        command = re.search(r"\b(?:mkfs\.|mkfs\s+-t\s+)(?:gfs2|ocfs2)\b(.*)", line.partition("#")[0])
        table = re.search(r"-t\s*[\"']?([\w.-]+):|--cluster-name[=\s]([\w.-]+)",
                          command[1]) if command else None
        journals = re.search(r"(?:-j|-N|--node-slots[=\s])\s*(\d+)", command[1]) if command else None
        is_gfs = command is not None and "gfs2" in command[0]
        if table and told and told.value not in table.groups():
            yield diagnostic_at(source.at(number), told.location,
                     message=f"the file system is made for the cluster {table[1] or table[2]}, and this one is "
                          f"{told.value}: it can't be mounted")
        nodes = len(nodes_of(config.corosync)) if config.corosync else len(config.members)
        if command and nodes > int(journals[1] if journals else 1 if is_gfs else nodes):  # OCFS2 has 4 to 8
            yield diagnostic_at(source.at(number), message=f"{journals[1] if journals else 1} journals for {nodes} nodes: the "
                                             "last one can't mount it")
