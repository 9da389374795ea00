"""Topology files: all errors are reported at once with their paths, and a loaded topology survives a dump."""

from __future__ import annotations

import ast
import functools
import json
import re
from pathlib import Path

import pytest
import yaml

from fenceline.applications import haproxy, mariadb, nfs_server
from fenceline.model import consistency, fencing_rules, load, stack_rules
from fenceline.model.load import (
    TOPOLOGY_DIR,
    TopologyError,
    dump_topology,
    find_topology,
    known_topologies,
    load_topology,
    load_with_overrides,
    parse_topology,
    stable_name,
)
from fenceline.model.topology import Topology
from fenceline.model.topology_errors import topology_schema
from fenceline.stacks.heartbeat import validation as heartbeat_rules
from fenceline.stacks.keepalived import validation as keepalived_rules
from fenceline.stacks.pacemaker import validation as pacemaker_rules
from tests.model.sample import GONE, raw
from tests.model.wrong_values import WRONG_VALUES

SHIPPED = sorted(path.stem for path in TOPOLOGY_DIR.glob("*.yaml"))
MANY = {f"n{number}": {} for number in range(101)}
GROUP = "services__web__group__"
HEARTBEAT = {"stack": {"kind": "heartbeat"}, "fencing": {"method": "none"}}
KEEPALIVED = {"stack": {"kind": "keepalived"}, "fencing": {"method": "none"}}
#: The sample's file system, exported by a server that is the group's daemon; app is the client.
SERVER = {
    "nodes__app": {"role": "client"},
    "services__web__client": {"node": "app"},
    GROUP + "2": {"kind": "daemon", "name": "nfs-server"},
    GROUP + "3": {"kind": "export"},
}


def errors(**changes) -> list[str]:
    """Return the error lines for the sample with ``changes``."""
    with pytest.raises(TopologyError) as caught:
        parse_topology(raw(**changes), "x.yaml")
    first, *lines = str(caught.value).splitlines()
    assert first == f"x.yaml: {len(lines)} error(s)"
    return [line.strip() for line in lines]


# one case for every message of the validation modules
SBD = {
    "fencing__method": "sbd",
    "fencing__sbd": {"luns": ["sbd"]},
    "storage__iscsi__luns__1": {"name": "sbd", "size": "4M", "filesystem": None},
}
IPV6 = {"networks__service__subnet6": "fd00:1::/64", "services__web__group__1__address": "fd00:1::1000"}
PROVISIONED = {"provision": {"script": "build.sh"}, "stack__provisioned": True}
INCONSISTENT = {
    "data without a disk": (
        {"services__web__data": "16M", "services__web__group": [{"kind": "vip", "address": "192.168.98.244"}]},
        "services.web.data: needs a file system",
    ),
    "data without an address": (
        {
            "services__web__data": "16M",
            "services__web__group": [{"kind": "filesystem", "lun": "www", "mountpoint": "/srv"}],
        },
        "services.web.data: needs a service that clients can reach",
    ),
    "a varied file of no node": ({"variation": {"files": {"x:/etc/a": ""}}}, "variation.files: there is no node 'x'"),
    "a start on no node": ({"variation": {"start_on": {"web": "x"}}}, "variation.start_on.web: name a service"),
    "provisioned without provision": ({"stack__provisioned": True}, "stack.provisioned: only Fenceline sets"),
    "provision with a generated stack": ({"provision": {"script": "build.sh"}}, "stack: with provision"),
    "provision without clients": (PROVISIONED | {"networks__service": GONE}, "networks: provision needs a network"),
    "provision with an upgrade": (PROVISIONED | {"upgrade": {"release": "trixie"}}, "upgrade.release: a machine of"),
    "an upgrade that moves": ({"upgrade": {"variation": {"start_on": {"web": "rs-01"}}}}, "upgrade.variation.start_on"),
    "image without provision": ({"guest": {"image": "/a.qcow2"}}, "guest.image: Fenceline writes no cluster"),
    "disk without provision": ({"nodes__rs_01": {"disk": "8G"}}, "nodes.rs-01.disk: is for a topology with provision"),
    "image with an underscore": (
        PROVISIONED | {"guest": {"image": "/a.qcow2"}, "nodes": {"a_1": {}, "a2": {}}},
        "nodes.a_1: cloud-init cannot set a host name with an underscore",
    ),
    "image with a name server": (
        PROVISIONED | {"guest": {"image": "/a.qcow2"}, "names": "dns"},
        "names: dns is not supported with guest.image",
    ),
    "image with a bond": (
        PROVISIONED | {"guest": {"image": "/a.qcow2"}, "networks__service__bond": {}},
        "networks.service.bond: is not supported with guest.image",
    ),
    "group with an unknown machine": (
        PROVISIONED | {"provision": {"script": "build.sh", "groups": {"web": ["x"]}}},
        "provision.groups.web: there is no 'x'",
    ),
    "device of an unknown disk": (
        PROVISIONED | {"provision": {"script": "build.sh", "devices": {"/dev/sdb": "x"}}},
        "provision.devices./dev/sdb: storage has no disk 'x'",
    ),
    "link on an unknown network": ({"stack__links": ["x"]}, "stack.links: there is no network 'x'"),
    "IPv6 heartbeats": (
        {"networks__heartbeat__subnet6": "fd00:1::/64"},
        "networks.heartbeat.subnet6: only the service",
    ),
    "public IPv6": (
        {"networks__service__subnet6": "2a00::/64"},
        "networks.service.subnet6: 2a00::/64 is not a private /64",
    ),
    "IPv6 VIP without a subnet": (
        {"services__web__group__1__address": "fd00:1::1000"},
        "services.web.group.1.address: fd00:1::1000 is not in networks.service.subnet6",
    ),
    "low IPv6 VIP": (
        {**IPV6, "services__web__group__1__address": "fd00:1::11"},
        "services.web.group.1.address: fd00:1::11 may be a fixed address",
    ),
    "IPv6 for Heartbeat": (
        {**IPV6, "stack": {"kind": "heartbeat"}},
        "services.web.group.1.address: an IPv6 address is for the stack",
    ),
    "IPv6 for the ledger": (
        {**IPV6, "services__web__group__2__name": "ledger"},
        "services.web.group.1.address: Fenceline sets up ledger only for IPv4",
    ),
    "management bond": ({"networks__management__bond": {}}, "networks.management.bond: the management network cannot"),
    "ARP monitor alone": (
        {"nodes__rs_02": GONE, "networks__service__bond": {"monitor": "arp"}},
        "networks.service.bond.monitor: arp needs a second member",
    ),
    "local disk on a mount": (
        {"services__web__group__2": {"kind": "resource", "agent": "lsb:x", "local_disk": {"mountpoint": "/srv/www"}}},
        "services.web.group.2.local_disk: each service can have one",
    ),
    "corosync key with a field": (
        {"stack__corosync": {"totem.token": "9"}},
        "stack.corosync.totem.token: is already set by stack.token",
    ),
    "corosync value with a brace": (
        {"stack__corosync": {"totem.x": "1\n}"}},
        "stack.corosync: the value of totem.x must be one line",
    ),
    "corosync key with a config": (
        {"stack__corosync": {"totem.x": "1"}, "stack__config": "own"},
        "stack.corosync: has no effect with stack.config",
    ),
    "remote for keepalived": (
        {"nodes__far": {"role": "remote"}, "stack": {"kind": "keepalived"}},
        "nodes.far.role: remote nodes are for the stack pacemaker",
    ),
    "remote with a disk": (
        {"nodes__far": {"role": "remote"}},
        "nodes.far.role: remote nodes cannot use shared storage",
    ),
    "remote with sbd": (
        {**SBD, "nodes__far": {"role": "remote"}},
        "nodes.far.role: SBD is not supported on remote nodes",
    ),
    "sbd without sbd": ({"fencing__method": "sbd"}, "fencing.sbd: the method sbd needs its luns"),
    "sbd of another method": ({"fencing__sbd": {}}, "fencing.sbd: has no meaning with the method ipmi"),
    "sbd of another stack": ({**SBD, "stack": {"kind": "keepalived"}}, "fencing.method: sbd is for the stack"),
    "sbd switches nothing off": ({**SBD, "fencing__action": "off"}, "fencing.action: a watchdog cannot leave"),
    "sbd on a LUN that is not there": (
        {**SBD, "fencing__sbd": {"luns": ["pills"]}},
        "fencing.sbd.luns: there is no LUN 'pills'",
    ),
    "sbd on a LUN with files": (
        {**SBD, "fencing__sbd": {"luns": ["www"]}},
        "fencing.sbd.luns: the LUN 'www' has a file system",
    ),
    "sbd on two LUNs": ({**SBD, "fencing__sbd": {"luns": ["sbd", "www"]}}, "fencing.sbd.luns: use one, three or none"),
    "sbd on the same LUN twice": (
        {**SBD, "fencing__sbd": {"luns": ["sbd", "sbd", "sbd"]}},
        "fencing.sbd.luns: 'sbd' is there twice",
    ),
    "a watchdog alone for two": (
        {**SBD, "fencing__sbd": {}},
        "fencing.sbd: without luns a node must detect the loss of quorum",
    ),
    "a head start of nobody": ({**SBD, "fencing__sbd": {}}, "fencing.delay: has no effect without luns"),
    "a watchdog faster than the quorum device": (
        {**SBD, "nodes__q": {"role": "quorum-device"}, "stack__quorum": {"policy": "qdevice", "device": "q"}},
        "fencing.sbd.watchdog_timeout: 5 s is less than the quorum device may take",
    ),
    "reservations of another stack": (
        {"fencing": {"method": "scsi"}, "stack": {"kind": "heartbeat"}},
        "fencing.method: scsi is for the stack",
    ),
    "hypervisor fencing of another stack": (
        {"fencing": {"method": "virsh"}, "stack": {"kind": "heartbeat"}},
        "fencing.method: virsh is for the stack",
    ),
    "reservations without a disk": (
        {"fencing": {"method": "scsi"}, "storage__iscsi": None},
        "fencing.method: scsi cuts a lost node off from its disks, but there is no LUN",
    ),
    "sbd in split seconds": (
        {**SBD, "fencing__sbd": {"luns": ["sbd"], "watchdog_timeout": "2500ms"}},
        "fencing.sbd.watchdog_timeout: must be whole seconds",
    ),
    "msgwait too short": (
        {**SBD, "fencing__sbd": {"luns": ["sbd"], "watchdog_timeout": 5, "msgwait": 5}},
        "fencing.sbd.msgwait: 5 s is not longer than watchdog_timeout, 5 s",
    ),
    "fencing gives up before msgwait": (
        {**SBD, "fencing__timeout": "11s"},
        "fencing.timeout: 11 s is less than 1.2 x msgwait, 12 s",
    ),
    "no network has the role heartbeat": ({"networks__heartbeat": GONE}, "networks: no network has the role heartbeat"),
    "no network has the role management": (
        {"networks__management": GONE},
        "networks: no network has the role management",
    ),
    "services need a network": ({"networks__service": GONE}, "networks: services need a network with the role service"),
    "two management networks": (
        {"networks__other": {"role": "management", "subnet": "10.9.9.0/24"}},
        "networks: more than one network has the role management",
    ),
    "two storage networks": (
        {"networks__other": {"role": "storage", "subnet": "10.9.9.0/24"}},
        "networks: more than one network has the role storage",
    ),
    "two service networks": (
        {"networks__other": {"role": "service", "subnet": "10.9.9.0/24"}},
        "networks: more than one network has the role service",
    ),
    "subnet too small": (
        {"networks__heartbeat__subnet": "10.71.1.0/25"},
        "networks.heartbeat.subnet: 10.71.1.0/25 is too small",
    ),
    "subnet too small for so many": (
        {
            "nodes": {**dict(list(MANY.items())[:17]), "san-01": {"role": "storage"}},
            "services": {},
            "fencing": {},
            "stack": {"kind": "pacemaker"},
        },
        "networks.heartbeat.subnet: 10.71.1.0/24 is too small, use a /23",
    ),
    "subnet not private": (
        {"networks__heartbeat__subnet": "8.8.8.0/24"},
        "networks.heartbeat.subnet: 8.8.8.0/24 is not a private",
    ),
    "subnet loopback": (
        {"networks__heartbeat__subnet": "127.0.1.0/24"},
        "networks.heartbeat.subnet: 127.0.1.0/24 is the loopback",
    ),
    "subnets overlap": (
        {"networks__heartbeat__subnet": "10.71.0.0/16"},
        "networks.storage.subnet: 10.71.3.0/24 overlaps with networks.heartbeat.subnet 10.71.0.0/16",
    ),
    "no cluster node": (
        {"nodes": {"san-01": {"role": "storage"}}, "services": {}, "fencing": {}, "stack": {"kind": "pacemaker"}},
        "nodes: no node has the role cluster",
    ),
    "too many cluster nodes": (
        {
            "nodes": {**MANY, "san-01": {"role": "storage"}},
            "services": {},
            "fencing": {},
            "stack": {"kind": "pacemaker"},
        },
        "nodes: 101 machines with the role cluster, at most 100 are supported",
    ),
    "node in an unknown network": (
        {"nodes__rs_01": {"networks": ["heartbeat", "management", "moon"]}},
        "nodes.rs-01.networks: there is no network 'moon'; there are heartbeat, service, storage, management",
    ),
    "node without management": (
        {"nodes__rs_01": {"networks": ["heartbeat"]}},
        "nodes.rs-01.networks: 'management' (management) is missing",
    ),
    "too little memory": ({"nodes__rs_01": {"memory": "100M"}}, "nodes.rs-01.memory: 100M is too little"),
    "target is no node": (
        {"storage__iscsi__target": "nas"},
        "storage.iscsi.target: there is no node 'nas'; there are rs-01, rs-02",
    ),
    "target of another role": (
        {"storage__iscsi__target": "rs-01"},
        "storage.iscsi.target: 'rs-01' has the role cluster, not storage",
    ),
    "no storage network": ({"networks__storage": GONE}, "storage.iscsi: no network has the role storage"),
    "a LUN twice": (
        {"storage__iscsi__luns": [{"name": "www"}, {"name": "www"}]},
        "storage.iscsi.luns: 'www' is there twice",
    ),
    "two_node with three": ({"nodes__rs_03": {}}, "stack.quorum.policy: two_node needs two cluster nodes, there are 3"),
    "qdevice without device": (
        {"stack__quorum": {"policy": "qdevice"}},
        "stack.quorum.device: the policy qdevice needs a machine",
    ),
    "qdevice is no node": (
        {"stack__quorum": {"policy": "qdevice", "device": "moon"}},
        "stack.quorum.device: there is no node 'moon'",
    ),
    "qdevice of another role": (
        {"stack__quorum": {"policy": "qdevice", "device": "san-01"}},
        "stack.quorum.device: 'san-01' has the role storage, not quorum-device",
    ),
    "device without policy": (
        {"stack__quorum": {"policy": "two_node", "device": "san-01"}},
        "stack.quorum.device: has no meaning with the policy two_node",
    ),
    "delay of a stranger": (
        {"fencing__delay": {"san-01": "1s"}},
        "fencing.delay.san-01: there is no cluster node 'san-01'",
    ),
    "VIP elsewhere": (
        {GROUP + "1__address": "10.0.0.200"},
        "services.web.group.1.address: 10.0.0.200 is not in the service network 192.168.98.0/24",
    ),
    "VIP among the machines": (
        {GROUP + "1__address": "192.168.98.11"},
        "services.web.group.1.address: 192.168.98.11 is the fixed address of rs-01",
    ),
    "address in another network": (
        {"nodes__rs-01": {"addresses": {"service": "10.0.0.1"}}},
        "nodes.rs-01.addresses.service: 10.0.0.1 is not in 192.168.98.0/24",
    ),
    "address without a card": (
        {"nodes__rs-01": {"addresses": {"moon": "10.0.0.1"}}},
        "nodes.rs-01.addresses.moon: rs-01 is not plugged into 'moon'",
    ),
    "BMC in another network": (
        {"nodes__rs-01": {"bmc": "10.0.0.1"}},
        "nodes.rs-01.bmc: 10.0.0.1 is not in 10.71.4.0/24",
    ),
    "BMC with a machine's address": (
        {"nodes__rs-01": {"bmc": "10.71.4.12"}},
        "nodes.rs-01.bmc: 10.71.4.12 is already used by rs-02",
    ),
    "address of another machine": (
        {"nodes__rs-01": {"addresses": {"service": "192.168.98.12"}}},
        "nodes.rs-02.addresses.service: 192.168.98.12 is already used by rs-01",
    ),
    "ids without a configuration": (
        {"stack__resource_ids": {"web": "g-web"}},
        "stack.resource_ids: have no meaning without stack.config",
    ),
    "ids of no service": (
        {"stack__resource_ids": {"wbe": "g-web"}, "stack__config": "own"},
        "stack.resource_ids.wbe: there is no service 'wbe'",
    ),
    "VIP of another service": (
        {"services__second": {"group": [{"kind": "vip", "address": "192.168.98.244"}]}},
        "services.second.group.0.address: 192.168.98.244 is already used by web",
    ),
    "unknown LUN": (
        {GROUP + "0__lun": "moon"},
        "services.web.group.0.lun: there is no LUN 'moon' in storage.iscsi.luns",
    ),
    "LUN without file system": (
        {"storage__iscsi__luns": [{"name": "www", "filesystem": None}]},
        "services.web.group.0.lun: the LUN 'www' has no file system",
    ),
    "daemon without root": (
        {"services__web__group": [{"kind": "daemon"}]},
        "services.web.group.0.document_root: required",
    ),
    "database without file system": (
        {"services__web__group": [{"kind": "daemon", "name": "mariadb"}]},
        "services.web.group.0: mariadb keeps its data on the group's file system, and there is none",
    ),
    "application below a space": (
        {"services__web__group": [{"kind": "filesystem", "lun": "www", "mountpoint": "/a b"}, {"kind": "daemon"}]},
        "services.web.group.1: nginx cannot use a mountpoint with a space",
    ),
    "database before its file system": (
        {"services__web__group": [{"kind": "daemon", "name": "mariadb"}, {"kind": "filesystem", "lun": "www"}]},
        "services.web.group.0: mariadb must start after the file system",
    ),
    "database elsewhere": (
        {GROUP + "2": {"kind": "daemon", "name": "mariadb", "document_root": "/srv/www"}},
        "services.web.group.2.document_root: mariadb keeps its data on the group's file system",
    ),
    "database by nginx's agent": (
        {GROUP + "2": {"kind": "daemon", "name": "mariadb", "agent": "ocf:heartbeat:nginx"}},
        "services.web.group.2.agent: ocf:heartbeat:nginx does not start mariadb; use one of ocf:heartbeat:mysql",
    ),
    "two databases": (
        {
            GROUP + "2": {"kind": "daemon", "name": "mariadb"},
            "services__db": {
                "group": [
                    {"kind": "filesystem", "lun": "www", "mountpoint": "/data"},
                    {"kind": "daemon", "name": "mariadb"},
                ]
            },
        },
        "services: web and db each have a mariadb, but a node has only one configuration for it",
    ),
    "database on a small LUN": (
        {GROUP + "2": {"kind": "daemon", "name": "mariadb"}},
        "services.web.group.0.lun: mariadb needs a file system of 128M at least, 'www' has 64M",
    ),
    "two VIPs": (
        {
            **HEARTBEAT,
            "services__web__group": [
                {"kind": "vip", "address": "192.168.98.244"},
                {"kind": "vip", "address": "192.168.98.245"},
            ],
        },
        "services.web.group: more than one vip: this is supported with pacemaker, not with heartbeat",
    ),
    "two file systems": (
        {
            **HEARTBEAT,
            "storage__iscsi__luns__1": {"name": "more", "size": "64M", "filesystem": "ext4"},
            GROUP + "3": {"kind": "filesystem", "lun": "more", "mountpoint": "/srv/more"},
        },
        "services.web.group: more than one filesystem",
    ),
    "two daemons": (
        {
            "services__web__group": [
                {"kind": "daemon", "document_root": "/a"},
                {"kind": "daemon", "document_root": "/b"},
            ]
        },
        "services.web.group: more than one daemon",
    ),
    "domain of a stranger": (
        {"services__web__domain__nodes": ["rs-01", "san-01"]},
        "services.web.domain.nodes: there is no cluster node 'san-01'",
    ),
    "restricted to nothing": (
        {"services__web__domain": {"restricted": True}},
        "services.web.domain.restricted: needs nodes",
    ),
    "a node called client": (
        {"nodes__client": {"role": "storage"}},
        "nodes.client: this name is reserved for Fenceline's own",
    ),
    "NFS server is the target": (
        {"storage__nfs": {"server": "san-01", "exports": [{"name": "www"}]}},
        "storage.nfs.server: 'san-01' is already the iSCSI target",
    ),
    "an export twice": (
        {
            "nodes__nas": {"role": "storage"},
            "storage__nfs": {"server": "nas", "exports": [{"name": "a"}, {"name": "a"}]},
        },
        "storage.nfs.exports: 'a' is there twice",
    ),
    "mountpoint of another service": (
        {"services__second": {"group": [{"kind": "filesystem", "lun": "www"}]}},
        "services.second.group.0.mountpoint: /srv/www is already used by web",
    ),
    "neither LUN nor export": (
        {GROUP + "0__lun": GONE},
        "services.web.group.0: set exactly one of lun, export and drbd",
    ),
    "LUN and export": ({GROUP + "0__export": "www"}, "services.web.group.0: set exactly one of lun, export and drbd"),
    "a DRBD resource twice": ({"storage__drbd": [{"name": "r0"}, {"name": "r0"}]}, "storage.drbd: 'r0' is there twice"),
    "DRBD on three nodes": (
        {"nodes__rs_03": {}, "storage__drbd": [{"name": "r0"}]},
        "storage.drbd: DRBD 8.4 mirrors between two cluster nodes, there are 3",
    ),
    "DRBD under keepalived": (
        {**KEEPALIVED, "storage__drbd": [{"name": "r0"}]},
        "storage.drbd: keepalived promotes nothing",
    ),
    "DRBD without a network": (
        {"networks__storage": GONE, "storage__drbd": [{"name": "r0"}]},
        "storage.drbd.0.network: no network has the role storage; name the network",
    ),
    "DRBD on no network": (
        {"storage__drbd": [{"name": "r0", "network": "moon"}]},
        "storage.drbd.0.network: there is no network 'moon'",
    ),
    "DRBD on a network of others": (
        {"nodes__rs_01": {"networks": ["heartbeat", "management"]}, "storage__drbd": [{"name": "r0"}]},
        "storage.drbd.0.network: rs-01 is not plugged into 'storage'",
    ),
    "DRBD's times": (
        {"storage__drbd": [{"name": "r0", "ping_int": "2s"}]},
        "storage.drbd.0.ping_int: 2 s is not longer than timeout, 6 s",
    ),
    "a small DRBD resource": (
        {"storage__drbd": [{"name": "r0", "size": "1M"}]},
        "storage.drbd.0.size: 1048576 bytes is too small",
    ),
    "DRBD's fencing under heartbeat": (
        {**HEARTBEAT, "storage__drbd": [{"name": "r0", "fencing": "resource-only"}]},
        "storage.drbd.0.fencing: resource-only needs the stack pacemaker; use dont-care with heartbeat",
    ),
    "DRBD waits for no fencing": (
        {"fencing": {"method": "none"}, "storage__drbd": [{"name": "r0", "fencing": "resource-and-stonith"}]},
        "storage.drbd.0.fencing: resource-and-stonith waits for fencing, but",
    ),
    "unknown DRBD resource": (
        {GROUP + "0": {"kind": "filesystem", "drbd": "moon"}},
        "services.web.group.0.drbd: there is no resource 'moon' in storage.drbd",
    ),
    "DRBD without a file system": (
        {"storage__drbd": [{"name": "r0", "filesystem": None}], GROUP + "0": {"kind": "filesystem", "drbd": "r0"}},
        "services.web.group.0.drbd: the resource 'r0' has no file system",
    ),
    "DRBD of two services": (
        {
            "storage__drbd": [{"name": "r0"}],
            GROUP + "0": {"kind": "filesystem", "drbd": "r0"},
            "services__second": {"group": [{"kind": "filesystem", "drbd": "r0", "mountpoint": "/srv/second"}]},
        },
        "services.second.group.0.drbd: 'r0' is already used by web",
    ),
    "unknown export": (
        {GROUP + "0": {"kind": "filesystem", "export": "moon"}},
        "services.web.group.0.export: there is no export 'moon'",
    ),
    "heartbeat of three": (
        {**HEARTBEAT, "nodes__rs_03": {}},
        "nodes: heartbeat's haresources are for two cluster nodes, there are 3",
    ),
    "heartbeat's times": (
        {"stack": {**HEARTBEAT["stack"], "deadtime": "2s", "warntime": "2500ms"}},
        "stack.deadtime: 2 s is not longer than warntime, 2.5 s",
    ),
    "heartbeat's group": (
        {"stack": {**HEARTBEAT["stack"], "media": "mcast", "mcast_group": "10.0.0.1"}},
        "stack.mcast_group: 10.0.0.1 is not a multicast address",
    ),
    "ipfail without ping": (
        {"stack": {**HEARTBEAT["stack"], "ipfail": True}},
        "stack.ipfail: needs ping or ping_group",
    ),
    "an empty ping group": (
        {"stack": {**HEARTBEAT["stack"], "ping_group": {"all": []}}},
        "stack.ping_group.all: has no machine",
    ),
    "ping of a stranger": (
        {"stack": {**HEARTBEAT["stack"], "ping": ["moon"]}},
        "stack.ping: there is no node 'moon'; there are client",
    ),
    "ping of a member": (
        {"stack": {**HEARTBEAT["stack"], "ping": ["rs-01"]}},
        "stack.ping: 'rs-01' is a member itself",
    ),
    "ping out of reach": (
        {
            **HEARTBEAT,
            "stack": {**HEARTBEAT["stack"], "ping": ["client"]},
            "nodes__rs_01": {"networks": ["management", "heartbeat"]},
        },
        "stack.ping: 'client' is in no network that all cluster nodes are in",
    ),
    "heartbeat's fail-backs": (
        {
            **HEARTBEAT,
            "services__web__domain__failback": True,
            "services__other": {"group": [{"kind": "vip", "address": "192.168.98.245"}]},
        },
        "services: heartbeat has one auto_failback for all",
    ),
    "heartbeat with a space": (
        {**HEARTBEAT, "services__web__group": [{"kind": "filesystem", "lun": "www", "mountpoint": "/a b"}]},
        "services.web.group.0.mountpoint: haresources can't hold a space",
    ),
    "heartbeat restricted": (
        {**HEARTBEAT, "services__web__domain": {"nodes": ["rs-01"], "restricted": True}},
        "services.web.domain.restricted: haresources can't keep a service from a node",
    ),
    "heartbeat without order": (
        {**HEARTBEAT, "services__web__domain__ordered": False},
        "services.web.domain.ordered: in haresources every service has its preferred node",
    ),
    "heartbeat and systemd": (
        {**HEARTBEAT, GROUP + "2__agent": "systemd:nginx"},
        "services.web.group.2.agent: heartbeat has no class systemd",
    ),
    "heartbeat's fencing action": (
        {**HEARTBEAT, "fencing": {"action": "off"}},
        "fencing.action: heartbeat's own STONITH can only reset",
    ),
    "heartbeat's fencing delay": (
        {**HEARTBEAT, "fencing": {"delay": {"rs-01": 1}}},
        "fencing.delay: heartbeat's own STONITH has no delay",
    ),
    "heartbeat's fencing watch": (
        {**HEARTBEAT, "fencing": {"monitor_interval": 5}},
        "fencing.monitor_interval: heartbeat monitors its fence devices",
    ),
    "mistakes of another stack": (
        {**HEARTBEAT, "services__web__mistakes": ["not-sticky"]},
        "services.web.mistakes: these can only be seeded with the stack pacemaker",
    ),
    "a service that stays anyway": (
        {"services__web__mistakes": ["sticky"]},
        "services.web.mistakes: sticky needs domain.failback: true",
    ),
    "a VIP that is first anyway": (
        {
            "services__web__group": [
                {"kind": "vip", "address": "192.168.98.244"},
                {"kind": "daemon", "document_root": "/a"},
            ],
            "services__web__mistakes": ["vip-first"],
        },
        "services.web.mistakes: vip-first needs a vip that is not the first of its group",
    ),
    "keepalived fences": (
        {**KEEPALIVED, "fencing": {"method": "ipmi"}},
        "fencing.method: keepalived has no fencing; set it to none",
    ),
    "keepalived's network": (
        {"stack": {"kind": "keepalived", "adverts_on": "heartbeat"}, "networks__heartbeat": GONE},
        "stack.adverts_on: no network has the role heartbeat",
    ),
    "keepalived's ids": (
        {
            **KEEPALIVED,
            "stack": {"kind": "keepalived", "router_id_first": 201},
            "services": {f"s{n}": {"group": [{"kind": "vip", "address": f"192.168.98.{n}"}]} for n in range(150, 206)},
        },
        "stack.router_id_first: the ids of all services",
    ),
    "a sync group of one": (
        {"stack": {**KEEPALIVED["stack"], "sync_groups": {"g": ["web"]}}, "fencing": {"method": "none"}},
        "stack.sync_groups.g: needs at least two services",
    ),
    "a sync group of strangers": (
        {"stack": {**KEEPALIVED["stack"], "sync_groups": {"g": ["web", "moon"]}}, "fencing": {"method": "none"}},
        "stack.sync_groups.g: there is no service 'moon'; there are web",
    ),
    "two sync groups": (
        {"stack": {**KEEPALIVED["stack"], "sync_groups": {"g": ["web", "web"]}}, "fencing": {"method": "none"}},
        "stack.sync_groups.g: web is already in g",
    ),
    "a sync group that is torn": (
        {
            "stack": {**KEEPALIVED["stack"], "sync_groups": {"g": ["web", "other"]}},
            "fencing": {"method": "none"},
            "services__other": {"group": [{"kind": "vip", "address": "192.168.98.245"}], "domain": {"failback": True}},
        },
        "stack.sync_groups.g: services that move together must have the same domain",
    ),
    "a track script of strangers": (
        {
            "stack": {**KEEPALIVED["stack"], "track_scripts": {"s": {"script": "/bin/true", "services": ["moon"]}}},
            "fencing": {"method": "none"},
        },
        "stack.track_scripts.s.services: there is no service 'moon'",
    ),
    "keepalived without a VIP": (
        {**KEEPALIVED, "services__web__group": [{"kind": "daemon", "document_root": "/srv"}]},
        "services.web.group: keepalived needs a vip",
    ),
    "keepalived and a file system": (
        KEEPALIVED,
        "services.web.group.0: keepalived moves only addresses, not a filesystem",
    ),
    "keepalived and an init script": (
        {**KEEPALIVED, "services__web__group__2": {"kind": "resource", "agent": "lsb:x"}},
        "services.web.group.2.agent: with keepalived, an application is a systemd unit",
    ),
    "keepalived restricted": (
        {**KEEPALIVED, "services__web__domain": {"nodes": ["rs-01"], "restricted": True}},
        "services.web.domain.restricted: is not supported, because every keepalived node can hold every service",
    ),
    "a stranger as real server": (
        {**KEEPALIVED, GROUP + "2": {"kind": "virtual-server", "real_servers": ["moon"]}},
        "services.web.group.2.real_servers: there is no machine 'moon' with the role real-server; there are none",
    ),
    "no real server": (
        {**KEEPALIVED, GROUP + "2": {"kind": "daemon", "name": "haproxy"}},
        "services.web.group.2.real_servers: needs at least one machine with the role real-server",
    ),
    "nginx with real servers": (
        {GROUP + "2__real_servers": ["rs-01"]},
        "services.web.group.2.real_servers: nginx is not a proxy",
    ),
    "an export on heartbeat": (
        {**HEARTBEAT, GROUP + "3": {"kind": "export"}},
        "services.web.group.3: an export is for the stack pacemaker",
    ),
    "an export without a server": (
        {GROUP + "3": {"kind": "export"}},
        "services.web.group.3: needs a daemon nfs-server in the group",
    ),
    "an export before its server": (
        {**SERVER, GROUP + "2": {"kind": "export"}, GROUP + "3": {"kind": "daemon", "name": "nfs-server"}},
        "services.web.group.2: must start after the nfs-server that exports it",
    ),
    "an export of nothing": (
        {**SERVER, GROUP + "0": {"kind": "vip", "address": "192.168.98.245"}},
        "services.web.group.3: there is no file system in the group that could be exported",
    ),
    "a server without a place": (
        {**SERVER, GROUP + "0": {"kind": "vip", "address": "192.168.98.245"}},
        "services.web.group.2: nfs-server keeps its state on the group's file system, and there is none",
    ),
    "an export of an export": (
        {
            **SERVER,
            "nodes__nas": {"role": "storage"},
            "storage__nfs": {"server": "nas", "exports": [{"name": "www"}]},
            GROUP + "0": {"kind": "filesystem", "export": "www"},
        },
        "services.web.group.3: what is mounted by NFS can't be exported again",
    ),
    "two file systems, one of them an export": (
        {
            "nodes__nas": {"role": "storage"},
            "storage__nfs": {"server": "nas", "exports": [{"name": "docs"}]},
            GROUP + "3": {"kind": "filesystem", "export": "docs", "mountpoint": "/srv/docs"},
        },
        "services.web.group: more than one filesystem: all of them must be on disks (lun, drbd)",
    ),
    "a server without export": (
        {GROUP + "2": {"kind": "daemon", "name": "nfs-server"}},
        "services.web.group: an nfs-server needs an export beside it",
    ),
    "a server without client": (
        {GROUP + "2": {"kind": "daemon", "name": "nfs-server"}},
        "services.web.client: is required, because only a machine can be the client of an nfs-server",
    ),
    "a client of nginx": (
        {"nodes__app": {"role": "client"}, "services__web__client": {"node": "app"}},
        "services.web.client: is only for an nfs-server",
    ),
    "a client that is none": (
        {**SERVER, "services__web__client": {"node": "rs-01"}},
        "services.web.client.node: there is no machine 'rs-01' with the role client; there are app",
    ),
    "a client without clients": (
        {**SERVER, "services__web__client": {"node": "moon"}, "nodes__app": {}},
        "services.web.client.node: there is no machine 'moon' with the role client; there are none",
    ),
    "a client out of reach": (
        {**SERVER, "nodes__app": {"role": "client", "networks": ["management"]}},
        "services.web.client.node: app is not plugged into the service network",
    ),
    "a client without address": (
        {**SERVER, GROUP + "1": {"kind": "daemon", "name": "nfs-server"}},
        "services.web.client: the group has no vip that it could mount from",
    ),
    "a virtual server under Pacemaker": (
        {GROUP + "2": {"kind": "virtual-server", "real_servers": ["moon"]}},
        "services.web.group.2: a virtual-server is for the stack keepalived",
    ),
    "haproxy under Pacemaker": (
        {GROUP + "2": {"kind": "daemon", "name": "haproxy"}},
        "services.web.group.2.name: haproxy is for the stack keepalived",
    ),
    "the broadcast address as VIP": (
        {GROUP + "1__address": "192.168.98.255"},
        "services.web.group.1.address: 192.168.98.255 is the broadcast address of the service network",
    ),
    "one LUN in two services": (
        {"services__other": {"group": [{"kind": "filesystem", "lun": "www", "mountpoint": "/srv/other"}]}},
        "services.other.group.0.lun: 'www' is already used by web",
    ),
    "too many storage hosts": (
        {f"nodes__san-{number}": {"role": "storage"} for number in range(10, 21)},
        "nodes: 12 machines with the role storage, at most 10 are supported",
    ),
    "nothing to announce": (
        {
            "services__web__mistakes": ["not-announced"],
            "services__web__group": [{"kind": "daemon", "name": "nginx", "port": 80}],
        },
        "services.web.mistakes: not-announced needs a vip",
    ),
    "daemon and virtual server": (
        {**KEEPALIVED, GROUP + "0": {"kind": "virtual-server", "real_servers": ["moon"]}},
        "services.web.group: use either a daemon or a virtual-server",
    ),
    **WRONG_VALUES,
}


@pytest.mark.parametrize("name", INCONSISTENT)
def test_inconsistencies_are_reported(name):
    changes, wanted = INCONSISTENT[name]
    assert any(line.startswith(wanted) for line in errors(**changes)), errors(**changes)


def messages(module) -> list[str]:
    """Return a pattern for each message in ``module``, with a wildcard for each interpolated value."""
    problems = []
    for node in ast.walk(ast.parse(Path(module.__file__).read_text())):
        if isinstance(node, ast.Call) and getattr(node.func, "id", "") == "Mistake":
            text = node.args[1]
        elif isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and node.func.attr == "append":
            text = node.args[0]
        elif isinstance(node, ast.ListComp | ast.GeneratorExp):
            text = node.elt
        elif isinstance(node, ast.Yield):
            text = node.value
        else:
            continue
        # text without a field path is only a fragment of a message
        if not isinstance(text, ast.JoinedStr | ast.Constant) or (
            isinstance(text, ast.JoinedStr)
            and not any(": " in part.value for part in text.values if isinstance(part, ast.Constant))
        ):
            continue
        parts = text.values if isinstance(text, ast.JoinedStr) else [text]
        problems.append("".join(re.escape(part.value) if isinstance(part, ast.Constant) else ".+" for part in parts))
    return problems


@functools.cache
def all_messages() -> tuple[str, ...]:
    """Return all messages of all invalid topologies."""
    return tuple(line for changes, _ in INCONSISTENT.values() for line in errors(**changes))


@pytest.mark.parametrize(
    "module",
    [
        consistency,
        fencing_rules,
        stack_rules,
        pacemaker_rules,
        heartbeat_rules,
        keepalived_rules,
        haproxy,
        mariadb,
        nfs_server,
    ],
    ids=lambda module: module.__name__,
)
def test_every_message_has_a_test_case(module):
    patterns = messages(module)
    assert patterns
    assert [
        pattern
        for pattern in patterns
        if not any(re.fullmatch(pattern + "(; to seed this defect .+)?", line) for line in all_messages())
    ] == []


@pytest.mark.parametrize(
    ("changes", "wanted"),
    [
        ({"nodes__rs_01": {"rolle": "cluster"}}, "nodes.rs-01.rolle: there is no such field; write `role: cluster`"),
        ({"nodes__rs_01": {"maintenance": True}}, "nodes.rs-01.maintenance: there is no such field; there are role, "),
        (
            {"services__web__migration_threshold": 1},
            "services.web.migration_threshold: there is no such field; use services.*.meta: {migration-threshold: ...}",
        ),
        (
            {GROUP + "0__stop_timeout": "10s"},
            "services.web.group.0.stop_timeout: there is no such field; use "
            "services.*.group.*.extra: {operations: {stop: {timeout: ...}}}",
        ),
        (
            {GROUP + "1__parameters": {"nic": "eth1"}},
            "services.web.group.1.parameters: there is no such field; use "
            "services.*.group.*.extra: {parameters: {...}}",
        ),
        ({"fencing__pcmk_delay_max": "5s"}, "fencing.pcmk_delay_max: there is no such field; use fencing.delay_max"),
        (
            {"stack__stonith_enabled": False},
            "stack.stonith_enabled: there is no such field; use fencing.method",
        ),
        (
            {"services__web__meta": {"failure_timeout": "30s"}},
            "services.web.meta.failure_timeout: Pacemaker would ignore this: write failure-timeout",
        ),
        ({"fencing__delay": "5s"}, "fencing.delay: must be set per node: {NODE: 5s}"),
        ({"stack__token": "soon"}, "stack.token: 'soon' is not a duration"),
        ({"stack__token": "50ms"}, "stack.token: must be at least 0.1"),
        ({"storage__iscsi__luns__0__size": "64"}, "storage.iscsi.luns.0.size: '64' is not a size"),
        ({"storage__iscsi__luns": []}, "storage.iscsi.luns: needs 1 or more entries"),
        ({GROUP + "2__port": 0}, "services.web.group.2.port: must be at least 1"),
        ({GROUP + "2__agent": "x; reboot"}, "services.web.group.2.agent: must match"),
        (
            {GROUP + "0__mountpoint": "/srv/$(reboot)"},
            "services.web.group.0.mountpoint: must match",
        ),
        ({GROUP + "0__kind": "tape"}, "services.web.group.0.kind: must be one of vip, "),
        ({"name": "web; reboot"}, "name: must match"),
        (
            {"stack__ping": {"hosts": ["192.168.98.9"]}},
            "stack.ping.hosts.0: 192.168.98.9 is an address: use the machine's name, or client",
        ),
        (
            {"networks__heartbeat__subnet": "10.71.1.1/24"},
            "networks.heartbeat.subnet: must be the address of an IPv4 network",
        ),
        ({"stack__kind": "magic"}, "stack: no installed plug-in provides the stack 'magic'; there are declared, "),
        (
            {"storage__tapes": {}},
            "storage.tapes: no installed plug-in provides the storage 'tapes'; there are drbd, iscsi, "
            "nfs; install a plug-in that provides it through the entry points fenceline.storage",
        ),
    ],
)
def test_a_bad_field_is_named(changes, wanted):
    assert any(line.startswith(wanted) for line in errors(**changes)), errors(**changes)


def test_a_name_that_a_shell_would_split_is_refused():
    assert any("nodes" in line and "must be a host name" in line for line in errors(nodes={"rs 01": {}}))


def test_all_bad_fields_are_reported_at_once():
    problems = errors(stack__token="soon", nodes__rs_01={"rolle": "cluster"}, fencing__method="prayer")
    assert sorted(line.partition(":")[0] for line in problems) == [
        "fencing.method",
        "nodes.rs-01.rolle",
        "stack.token",
    ]


def test_all_inconsistencies_are_reported_at_once():
    problems = errors(
        storage__iscsi__target="nas",
        stack__quorum={"policy": "qdevice"},
        fencing__delay={"x": 1},
        services__web__domain__nodes=["y"],
    )
    assert sorted(line.partition(":")[0] for line in problems) == [
        "fencing.delay.x",
        "services.web.domain.nodes",
        "stack.quorum.device",
        "storage.iscsi.target",
    ]


def test_a_topology_is_frozen(web):
    with pytest.raises(ValueError, match="frozen"):
        web.name = "other"


@pytest.mark.parametrize("name", SHIPPED)
def test_shipped_topologies_round_trip(name):
    topology = load_topology(name)
    assert topology.name == name
    assert topology.services and topology.description
    assert parse_topology(yaml.safe_load(dump_topology(topology)), "the dump") == topology


def test_three_topologies_are_shipped():
    assert {"web-iscsi", "web-iscsi-3", "web-iscsi-qdevice"} <= set(SHIPPED)


def test_every_field_round_trips():
    topology = parse_topology(
        raw(
            stack={
                "kind": "pacemaker",
                "token": 0.7,
                "consensus": "1.3s",
                "migration_threshold": 3,
                "quorum": {"policy": "two_node"},
            },
            nodes__rs_01={"networks": ["management", "heartbeat", "storage", "service"], "memory": "300M"},
            fencing__delay={"rs-01": 0.123},
            services__web__domain={"nodes": ["rs-02"], "restricted": True},
            services__web__group__2={
                "kind": "daemon",
                "document_root": "/srv/www",
                "port": 8080,
                "agent": "systemd:nginx",
            },
            boot_deadline="1234567s",
        ),
        "x",
    )
    assert topology.stack.token == 0.7
    assert parse_topology(yaml.safe_load(dump_topology(topology)), "the dump") == topology


def test_found_by_path_and_by_name(tmp_path):
    path = tmp_path / "mine.yaml"
    path.write_text(yaml.safe_dump(raw()))
    assert find_topology("mine", [tmp_path]) == path
    assert find_topology(str(path)) == path
    assert load_topology("web-iscsi") == load_topology(str(TOPOLOGY_DIR / "web-iscsi.yaml"))


def test_the_stable_name_of_an_unnamed_file_is_its_absolute_path(tmp_path, monkeypatch):
    path = tmp_path / "mine.yaml"
    path.write_text(yaml.safe_dump(raw()))
    monkeypatch.chdir(tmp_path)
    assert stable_name("mine.yaml") == stable_name(str(path)) == str(path)
    assert stable_name("mine.yaml", [tmp_path]) == "mine"
    assert stable_name("web-iscsi") == "web-iscsi"
    # a shipped topology has the same name
    (tmp_path / "web-iscsi.yaml").write_text(yaml.safe_dump(raw()))
    assert stable_name("web-iscsi.yaml") == str(tmp_path / "web-iscsi.yaml")


def test_a_project_topology_hides_the_shipped_one(tmp_path):
    path = tmp_path / "web-iscsi.yaml"
    path.write_text("")
    assert find_topology("web-iscsi", [tmp_path]) == path
    known = known_topologies([tmp_path])
    assert known[0] == path and [path.stem for path in known].count("web-iscsi") == 1
    assert len(known) == len(SHIPPED)


def test_off_is_a_string_and_not_a_boolean(tmp_path):
    """In YAML 1.1 a bare ``off`` is false, which would refuse the fencing action and pass "false" to an agent."""
    path = tmp_path / "site.yaml"
    path.write_text(
        (TOPOLOGY_DIR / "web-iscsi.yaml")
        .read_text()
        .replace("action: reboot", "action: off\n  extra: {ipmi: {pcmk_reboot_action: off, method: onoff}}")
        .replace("policy: two_node", "policy: two_node, wait_for_all: off")
    )
    topology = load_topology(str(path))
    assert (topology.fencing.action, topology.fencing.extra["ipmi"]["pcmk_reboot_action"]) == ("off", "off")
    assert topology.stack.quorum.wait_for_all is False


def test_a_folder_is_not_a_topology(tmp_path):
    (tmp_path / "moon.yaml").mkdir()
    with pytest.raises(TopologyError, match=r"no topology 'moon'.*\(there: none\)"):
        load_topology("moon", (tmp_path,))


def test_an_unknown_name_lists_the_available_topologies():
    with pytest.raises(TopologyError, match=r"no topology 'moon'.*web-iscsi, web-iscsi-3"):
        load_topology("moon")


@pytest.mark.parametrize(
    ("text", "wanted"),
    [("a: [1", r"mine.yaml:1:\d+: not YAML"), ("- 1", "expected a mapping"), ("", "expected a mapping")],
)
def test_a_file_that_is_not_a_topology(tmp_path, text, wanted):
    (tmp_path / "mine.yaml").write_text(text)
    with pytest.raises(TopologyError, match=wanted):
        load_topology("mine", [tmp_path])


def test_an_unreadable_file(tmp_path, monkeypatch):
    path = tmp_path / "mine.yaml"
    path.write_text("name: x")

    def refuse(self, *_):
        raise PermissionError(13, "Permission denied")

    monkeypatch.setattr(load.Path, "read_bytes", refuse)
    with pytest.raises(TopologyError, match=r"mine.yaml: Permission denied"):
        load_topology("mine", [tmp_path])


def test_the_schema_describes_the_input_form():
    schema = topology_schema()
    assert json.loads(json.dumps(schema)) == schema
    assert schema["required"] == ["name", "nodes", "networks"]
    assert set(schema["properties"]) == set(Topology.model_fields)
    token = schema["$defs"]["Pacemaker"]["properties"]["token"]
    assert {option["type"] for option in token["anyOf"]} == {"string", "number"}
    assert schema["$defs"]["Node"]["additionalProperties"] is False


def test_the_networks_of_each_role(web):
    assert web.networks_of("rs-01") == ("heartbeat", "service", "storage", "management")
    assert web.networks_of("san-01") == ("storage", "management")
    assert load_topology("web-iscsi-qdevice").networks_of("qnet-01") == ("management",)
    chosen = parse_topology(raw(nodes__rs_01={"networks": ["management", "heartbeat"]}), "x")
    assert chosen.networks_of("rs-01") == ("heartbeat", "management")  # in the file's order


@pytest.mark.parametrize(
    ("domain", "nodes"),
    [
        ({}, ("rs-01", "rs-02")),
        ({"nodes": ["rs-02"]}, ("rs-02", "rs-01")),
        ({"nodes": ["rs-02"], "restricted": True}, ("rs-02",)),
    ],
)
def test_where_a_service_may_run(domain, nodes):
    assert parse_topology(raw(services__web__domain=domain), "x").preferred_nodes("web") == nodes


def test_an_empty_override_clears_a_mapping():
    assert load_topology("web-iscsi").fencing.delay == {"rs-02": 4.0}
    gone = load_with_overrides("web-iscsi", (), {"fencing": {"delay": {}}}, "the test")
    assert gone.fencing.delay == {} and gone.fencing.method == "ipmi"


def test_a_file_may_be_valid_only_with_its_overrides(tmp_path):
    """Otherwise only the file could seed a defect, and not the one scenario that is about it."""
    file = tmp_path / "late.yaml"
    file.write_text(yaml.safe_dump(raw(fencing__bmc_supply="node")))
    with pytest.raises(TopologyError, match="late.yaml"):
        load_with_overrides(str(file), (), None, "the test")
    with pytest.raises(TopologyError, match="as the test changes it"):
        load_with_overrides(str(file), (), {"form_deadline": "60s"}, "the test")
    assert (
        load_with_overrides(str(file), (), {"mistakes": ["bmc-on-node-supply"]}, "the test").fencing.bmc_supply
        == "node"
    )
    assert load_with_overrides(str(file), (), {"fencing": {"bmc_supply": "own"}}, "the test").mistakes == ()


def test_every_field_is_documented():
    """Users learn the fields from docs/reference/topology.md, so it must list all of them."""
    page = (Path(__file__).parents[2] / "docs/reference/topology.md").read_text()
    schema = topology_schema()
    fields = {name for model in (schema, *schema["$defs"].values()) for name in model.get("properties", ())}
    assert sorted(name for name in fields - {"description"} if not re.search(rf"\b{name}\b", page)) == []
