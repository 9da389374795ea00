"""Former names, which keep working so that existing files and scripts need no changes. They are not documented.

Each table maps a former name to the current one.
"""

from __future__ import annotations

#: ``{}`` stands for any text, which is carried over in order.
STEP_TEXTS = {
    'the promise "{}" is expected to break': 'the invariant "{}" is expected to be violated',
    'the promise "{}" may break, too': 'the invariant "{}" may also be violated',
    'the promise "{}" is broken within {}': 'the invariant "{}" is violated within {}',
    "the cluster is whole again within {}": "the cluster has recovered within {}",
    "the cluster software is restarted on {}, whole again within {} each "
    "time": "the cluster software is restarted on {}, recovering within {} each time",
    "the networks of {} are mended": "the networks of {} are restored",
    "the {} of {} is mended": "the {} of {} is restored",
    "the partition is mended": "the partition is healed",
    "the NFS server is away for {}": "the NFS server is down for {}",
    "the NFS server goes on": "the NFS server resumes",
    'the daemon "{}" goes on on {}': 'the daemon "{}" resumes on {}',
    '"{}" does what it is told again on {}': 'the resource agent of "{}" works again on {}',
    'the configuration of "{}" is spoilt on {}': 'the configuration of "{}" is corrupted on {}',
    'the configuration of "{}" on {} is put right': 'the configuration of "{}" on {} is restored',
    'a stranger answers for the VIP of "{}"': 'a foreign host answers for the VIP of "{}"',
    'nobody hears who announces the VIP of "{}"': 'gratuitous ARP for the VIP of "{}" is dropped',
    'the fault "{}" comes with {}': 'the fault "{}" is injected with {}',
    "all that was to come has come within {}": "all scheduled steps have run within {}",
    "DRBD tells of a split brain of {}": "DRBD reports a split brain of {}",
    "at most {} are lost, as its protocol may": "at most {} are lost, as its protocol allows",
    "no node has anything to show that it should not: core files, crashes, full disks, empty "
    "logs": "no node has core files, crashes, full disks or empty logs",
}

INVARIANTS: dict[str, str] = {}

TOPOLOGY_KEYS: dict[str, str] = {}

#: Keys of chaos profiles and campaign plans.
CHAOS_KEYS: dict[str, str] = {}

FAULT_FAMILIES: dict[str, str] = {}

#: Options of the ``fenceline`` command and of the pytest plugin.
OPTIONS: dict[str, str] = {}

LINT_RULES: dict[str, str] = {}
