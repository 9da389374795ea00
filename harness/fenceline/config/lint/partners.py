"""Resources of one service that must be told the same."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.source.cib_view import Primitive
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.convert.cibvalues import is_true, points
from fenceline.config.lint.addresses import beside, network, own_addresses


@cib_rule("partners-differ", "the agents' metadata: InstanceNumber, START_PROFILE, target_iqn", SHOWN_BY_POWER_LOSS)
def differ(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The instance of a database that is looked at is another one, a unit is of another target."""
    hana = [one for one in config.cib.resources if re.match("SAPHana", one.type) and one.value("SID")]
    for one in hana:
        first = next(other for other in hana if other.value("SID") == one.value("SID"))
        if one.value("InstanceNumber") != first.value("InstanceNumber") and "InstanceNumber" in one.parameters:
            yield diagnostic_at(one.parameters["InstanceNumber"][1], first.parameters.get("InstanceNumber", ("", first.location))[1],
                     message=f"{one.id} is of the instance {one.value('InstanceNumber')}, and {first.id} of "
                          f"{first.value('InstanceNumber')}: one of them looks at an instance that is not there")
    systems = {one.value("SID") for one in hana if one.type.startswith("SAPHanaTopology")}
    for one in hana if systems else ():
        if one.value("SID") not in systems:
            yield diagnostic_at(one.parameters["SID"][1], message=f"{one.id} is of the system {one.value('SID')}, and "
                                                    f"SAPHanaTopology of {', '.join(sorted(systems))}: it learns "
                                                    "nothing of its own, and is never promoted")
    units = {one.top_level_id for one in hana}
    looks = {one.top_level_id for one in hana if one.type.startswith("SAPHanaTopology")}
    for told in config.cib.constraints("rsc_order"):
        if any(then in looks and first in units - looks for then, first in config.cib.dependencies(told)):
            yield diagnostic_at(config.cib.at(told), message=f"{told.get('id')}: SAPHanaTopology starts after the database, which "
                                                 "goes by what it finds out: the order is the wrong way round")
    targets = {one.value("iqn"): one for one in config.cib.resources if one.type == "iSCSITarget"}
    for one in config.cib.resources:
        name, profile = one.value("InstanceName"), one.value("START_PROFILE").rpartition("/")[2]
        if profile and name and profile.removeprefix("START_").partition("_")[2] != name.partition("_")[2]:
            yield diagnostic_at(one.parameters["START_PROFILE"][1],
                     message=f"{one.id} is the instance {name}, and is started with {profile}: that is another one's "
                          "profile")
        # /usr/sap/QAS/ASCS00 of the instance QAS_ASCS00_host
        folder = f"/usr/sap/{'/'.join(name.split('_')[:2])}"
        mine = [part for part in config.cib.primitives_in.get(one.top_level_id, ()) if part is not one and re.fullmatch(
            r"/usr/sap/\w{3}/\w+", part.value("directory").rstrip("/"))]
        if one.type == "SAPInstance" and mine and name.count("_") > 1 and folder not in {
                part.value("directory").rstrip("/") for part in mine}:
            yield diagnostic_at(mine[0].parameters["directory"][1], one.location,
                     message=f"{one.id} is the instance {name}, whose folder is {folder}, and {mine[0].id} is mounted on "
                          f"{mine[0].value('directory')}: it does not start")
        disk = re.search(r"-iscsi-(.+)-lun-\d", " ".join(part.value("device") for part in config.cib.primitives_in.get(
            one.top_level_id, ()))) if one.type == "iscsi" else None
        if disk and one.value("target") and one.value("target") != disk[1]:
            yield diagnostic_at(one.parameters["target"][1], message=f"{one.id} logs in at {one.value('target')}, and the disk that "
                                                       f"is mounted is of {disk[1]}: it is not there")
        name = one.value("target_iqn")
        its = targets[name].value("implementation") if name in targets else ""
        if its and one.value("implementation") and one.value("implementation") != its:
            yield diagnostic_at(one.parameters["implementation"][1], targets[name].parameters["implementation"][1],
                     message=f"{one.id} is of {one.value('implementation')}, and its target of {its}: it does not start")
        if one.type == "iSCSILogicalUnit" and targets and name not in targets:
            yield diagnostic_at(one.parameters.get("target_iqn", ("", one.location))[1],
                     message=f"{one.id}: there is no target {name} (but {', '.join(targets)}): it does not start")


@cib_rule("port-stays-blocked", "ocf_heartbeat_portblock(7): action, and the order in a group", SHOWN_BY_POWER_LOSS)
def blocked(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A port that is shut first, and never opened."""
    doors = [one for one in config.cib.resources if one.type == "portblock"]
    for index, one in enumerate(doors):
        if one.value("action") != "block":
            continue
        opens = [other for other in doors if other.value("action") == "unblock" and other.top_level_id == one.top_level_id]
        words = "ip", "portno", "protocol"
        same = [other for other in opens if all(other.value(word) == one.value(word) for word in words)]
        if one.parents and not any(other in doors[index:] for other in same if _is_after(config, one, other)):
            why = "is opened before it is shut" if same else "is opened by nobody" if not opens else \
                f"is not what {opens[0].id} opens"
            yield diagnostic_at(one.location, *(other.location for other in same or opens),
                     message=f"{one.id}: {one.value('protocol')} {one.value('portno')} at {one.value('ip')} {why}: "
                          "clients stay shut out")


def _is_after(config: SourceConfig, one: Primitive, other: Primitive) -> bool:
    names = [part.id for part in config.cib.primitives_in[one.top_level_id]]
    return names.index(other.id) > names.index(one.id)


@cib_rule("probe-elsewhere", "ocf_heartbeat_azure-lb(7): it is where the address is", SHOWN_BY_POWER_LOSS)
def probe(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """What tells a load balancer where the service is, and may be on another node."""
    cib = config.cib
    for one in cib.resources:
        near = beside(cib, one)
        if one.type in ("azure-lb", "gcp-ilb") and not any(other.top_level_id in near for other in cib.resources
                                                           if other is not one):
            yield diagnostic_at(one.location, message=f"{one.id} is bound to nothing: the load balancer sends clients to the node where "
                                     "it runs, wherever the service is")


@cib_rule("address-not-led-to", "ocf_heartbeat_azure-lb(7); ocf_heartbeat_aws-vpc-move-ip(7): ip", SHOWN_BY_POWER_LOSS)
def not_led(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An address in a cloud to which its network leads nobody."""
    cib = config.cib
    probed = {unit for one in cib.resources if one.type == "azure-lb" for unit in beside(cib, one)}
    if not any(one.type == "IPaddr2" and one.top_level_id in probed for one in cib.resources):
        probed = set()  # what is where none is has a rule of its own
    own = {network(one) for one in own_addresses(config)} - {""}
    for one in cib.resources:
        if one.type == "IPaddr2" and probed and one.clone is None and not beside(cib, one) & probed:
            yield diagnostic_at(one.location, message=f"no azure-lb is where {one.id} is, as beside the other address: the load "
                                     "balancer does not know which node has it")
        elif one.type == "aws-vpc-move-ip" and network(one.value("ip")) in own:
            yield diagnostic_at(one.parameters["ip"][1], message=f"{one.id}: {one.value('ip')} is in the network of a node: no route "
                                                   "can lead to it; it must be outside of the VPC's own addresses")


@cib_rule("number-twice", "the agents' metadata: lun, port", SHOWN_BY_POWER_LOSS)
def number_twice(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two units of one number in a target, two services behind one port of the load balancer's probe."""
    seen: dict[tuple[str, ...], Primitive] = {}
    for one in config.cib.resources:
        key = {"iSCSILogicalUnit": (one.value("target_iqn"), one.value("lun")),
               "azure-lb": ("", one.value("port"))}.get(one.type)
        first = seen.setdefault((one.type, *key), one) if key and key[1] else one
        if first is not one:
            word = "lun" if one.type == "iSCSILogicalUnit" else "port"
            yield diagnostic_at(one.parameters[word][1], first.parameters[word][1],
                     message=f"{one.id} and {first.id} have the {word} {key[1]}: clients are led to one in the place "
                          "of the other")


@cib_rule("ers-beside-ascs", "SAP, enqueue replication: it runs on another node", SHOWN_BY_POWER_LOSS)
def replication(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The copy of the locks dies with the original."""
    cib = config.cib
    instances = [one for one in cib.resources if one.type == "SAPInstance"]
    copies = {one.top_level_id for one in instances if is_true(one.parameters, "IS_ERS", False)}
    others = {one.top_level_id for one in instances} - copies
    for one in instances:
        if re.search(r"_ERS\d\d_", one.value("InstanceName")) and not is_true(one.parameters, "IS_ERS", False):
            yield diagnostic_at(one.location, message=f"{one.id} is an enqueue replication, and IS_ERS is not set: the agent does not "
                                     "let the central services take the locks over from it")
    for told in cib.constraints("rsc_colocation"):
        if points(told.get("score", "INFINITY")) > 0 and any(
                {mine, its} & copies and {mine, its} & others for mine, its in cib.dependencies(told)):
            yield diagnostic_at(cib.at(told), message=f"{told.get('id')}: the enqueue replication is where its original is: when "
                                        "that node is lost, all locks are")
