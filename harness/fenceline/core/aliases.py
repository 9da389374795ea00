"""Former names, which keep working so that existing files and scripts need no changes. They are not documented.

Each table maps a former name to the current one.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

#: ``{}`` stands for any text, which is carried over in order.
STEP_TEXTS = {
    'the promise "{}" is expected to break': 'the invariant "{}" is expected to be violated',
    'the promise "{}" may break, too': 'the invariant "{}" may also be violated',
    'the promise "{}" is broken within {}': 'the invariant "{}" is violated within {}',
    'the cluster has been told that the peer of "{}" is behind within {}': 'DRBD has fenced the peer of "{}" within {}',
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

INVARIANTS = {
    "whole again": "recovery",
    "stops when told": "stack stops on request",
    "no lost acknowledgement": "durability",
}

#: A former key is given by its path. ``*`` stands for every item of a mapping or a list.
TOPOLOGY_KEYS = {
    "work": "cpu_cost",
    "side_by_side": "parallel_machines",
    "nodes.*.slowness": "cpu_slowdown",
    "networks.*.line": "link_quality",
    "fencing.watch": "monitor_interval",
    "stack.ping.least": "min_reachable",
    "stack.ids": "resource_ids",
    "stack.down": "expected_down",
    "services.*.group.*.ask": "probe",
    "services.*.group.*.every": "probe_interval",
}

#: Keys of chaos profiles, schedules and campaign plans. A path starts with the kind of file.
CHAOS_KEYS = {
    "profile.ground": "mode",
    "profile.at_once": "max_active",
    "profile.lasts": "duration",
    "profile.rest": "interval",
    "profile.anchored": "share_during_failover",
    "profile.staying": "share_unhealed",
    "profile.moving": "share_on_active_node",
    "schedule.ground": "mode",
    "schedule.stays": "full_length",
    "plan.hang": "hang_timeout",
    "plan.least": "min_decided",
}

FAULT_FAMILIES = {"services that don't do what they are told": "resource agents"}

#: Options of the ``fenceline`` command.
OPTIONS = {
    "--promise": "--invariant",
    "--patience": "--timeout",
    "--stand-in": "--stub",
    "--lasts": "--duration",
    "--most": "--max-runs",
    "--anyway": "--force",
}

ENTRY_POINT_GROUPS = {"fenceline.promises": "fenceline.invariants", "fenceline.findings": "fenceline.lint_rules"}

TAGS = {"twin": "control"}

FIXTURES = {"fenceline_scene": "fenceline_context"}

LINT_RULES = {
    "address-anywhere": "vip-not-colocated-with-promoted",
    "address-before-exports": "vip-starts-before-nfs-exports",
    "address-beside-nothing": "vip-not-colocated-with-service",
    "address-ignored": "keepalived-address-ignored",
    "address-in-two-instances": "keepalived-duplicate-address",
    "address-not-led-to": "cloud-vip-not-routed",
    "address-of-a-replica": "vip-colocated-with-unpromoted",
    "address-of-another": "agent-address-not-colocated",
    "address-of-other-family": "keepalived-mixed-address-families",
    "address-twice": "duplicate-vip",
    "address-wrong": "invalid-address-or-netmask",
    "addresses-stay": "storage-only-fencing",
    "against-its-group": "constraint-contradicts-group",
    "agent-and-file-differ": "agent-application-config-mismatch",
    "agent-answers-wrong": "custom-agent-wrong-exit-code",
    "agent-not-there": "custom-agent-misspelt",
    "agent-refuses": "invalid-parameter-value",
    "agent-told-otherwise": "custom-agent-parameter-mismatch",
    "agents-folder-misspelt": "misspelt-parameter-path",
    "alert-not-there": "alert-path-not-found",
    "alias-on-some-only": "multipath-alias-not-on-all-nodes",
    "alias-unknown": "multipath-alias-undefined",
    "answers-go-past": "lvs-nat-wrong-gateway",
    "apart-from-its-disk": "anti-colocated-with-storage",
    "array-at-boot": "raid-assembled-at-boot",
    "asked-by-tcp": "lvs-protocol-mismatch",
    "asked-too-late": "kdump-level-after-power-fencing",
    "attribute-nowhere": "undefined-node-attribute",
    "booth-by-its-ticket": "booth-resource-misconfigured",
    "booth-times": "booth-ticket-timeouts",
    "check-asks-other-port": "database-check-wrong-port",
    "check-never-ends": "keepalived-check-timeout-too-short",
    "check-of-no-daemon": "keepalived-check-misspelt-process",
    "check-of-nothing": "keepalived-broken-check",
    "check-of-what-is-stopped": "keepalived-checked-service-stopped",
    "check-on-some-only": "keepalived-tracked-checks-differ",
    "check-pings-itself": "keepalived-check-targets-cluster",
    "checked-elsewhere": "lvs-check-port-differs",
    "checks-another": "lvs-check-wrong-server",
    "clone-follows-one": "clone-colocated-with-primitive",
    "clvmd-locks-alone": "lvm-local-locking-on-shared-vg",
    "cman-guest-of-another": "cman-duplicate-vm-uuid",
    "cman-incomplete": "cman-incomplete-fencing-or-link",
    "cman-inside-out": "cman-resource-nesting",
    "cman-left-down": "cman-no-recovery-or-autostart",
    "cman-listens-elsewhere": "cman-wrong-listen-address",
    "cman-no-delay": "cman-no-fencing-delay",
    "cman-no-multicast": "cman-invalid-multicast-address",
    "cman-one-node": "cman-single-node-domain",
    "cman-other-disk": "cman-service-storage-mismatch",
    "cman-path-left": "cman-storage-path-not-fenced",
    "cman-refuses": "cman-invalid-name-or-nodeid",
    "cman-service-words": "cman-invalid-service-attribute",
    "cman-supplies-apart": "cman-dual-power-supply-order",
    "cman-told-less": "cman-missing-attribute",
    "cman-value-voids": "cman-harmful-value",
    "cman-word-unknown": "cman-unknown-attribute",
    "colocation-other-way": "colocation-reversed",
    "condition-unknown": "keepalived-unknown-config-id",
    "config-of-another": "wrong-config-file-path",
    "connections-not-copied": "conntrackd-wrong-peer",
    "constraint-unknown": "constraint-unknown-reference",
    "copies-differ": "file-copies-differ",
    "corosync-refuses": "corosync-invalid-config",
    "corosync-word-unknown": "corosync-invalid-key-or-value",
    "delay-wrong-way": "fencing-delay-protects-standby",
    "device-may-not": "fence-device-bad-parameter",
    "device-not-monitored": "fence-device-not-monitored",
    "device-nowhere": "fence-device-banned",
    "device-on-its-own-node": "fence-device-runs-on-target",
    "device-stopped": "fence-device-stopped",
    "device-told-less": "fence-device-missing-parameter",
    "director-value-voids": "keepalived-harmful-value",
    "directors-apart": "keepalived-networks-differ",
    "directors-differ": "keepalived-instances-differ",
    "disk-by-its-turn": "unstable-device-name",
    "disk-left-out": "multipath-disk-blacklisted",
    "disk-misspelt": "invalid-fstype-or-iscsi-target",
    "disk-not-bound": "storage-constraint-missing",
    "disk-of-two-names": "multipath-duplicate-entry",
    "drbd-drops-writes": "drbd-split-brain-discards-writes",
    "drbd-fenced-by-old-script": "drbd-obsolete-fence-peer-script",
    "drbd-lower-disk": "drbd-backing-disk-used-directly",
    "drbd-other-address": "drbd-address-mismatch",
    "drbd-refuses": "drbd-invalid-device-or-address",
    "drbd-stacked-wrong": "drbd-stacked-resource-invalid",
    "drbd-times": "drbd-timeout-or-resync-rate",
    "drbd-unknown": "drbd-undefined-resource",
    "drbd-word-unknown": "drbd-syntax-error",
    "drbd-words": "drbd-bad-option-value",
    "ers-beside-ascs": "sap-ers-misconfigured",
    "exported-to-nobody": "nfs-export-wrong-client-network",
    "exported-twice": "nfs-duplicate-export",
    "exports-lose-writes": "nfs-async-export",
    "exports-stay-behind": "nfs-export-not-on-shared-storage",
    "fences-another": "fence-targets-swapped",
    "fencing-late": "fencing-delay-too-long",
    "filtered-out": "firewall-blocks-cluster-traffic",
    "first-monitor-late": "monitor-start-delay-too-long",
    "folder-misspelt": "misspelt-application-path",
    "folder-twice": "duplicate-mount-point-or-fsid",
    "galera-for-itself": "galera-loopback-only",
    "galera-not-one": "galera-cluster-name-differs",
    "galera-not-whole": "galera-missing-members",
    "galera-of-two": "galera-two-node-no-arbitrator",
    "galera-refuses": "galera-required-option",
    "galera-starts-alone": "galera-cluster-address",
    "gfs2-made-otherwise": "cluster-filesystem-mkfs-mismatch",
    "goes-home-at-once": "location-overrides-stickiness",
    "group-loose": "group-not-ordered-or-colocated",
    "group-of-servers-unknown": "lvs-unknown-server-group",
    "group-torn": "group-name-misspelt",
    "guest-called-otherwise": "vm-name-or-cache-mode",
    "guest-disk-of-one-node": "vm-disk-not-shared",
    "guest-of-one-node": "vm-definition-not-shared",
    "guest-twice": "vm-managed-twice",
    "hana-hook-not-allowed": "hana-hook-sudoers",
    "haresources-node": "haresources-unknown-node",
    "haresources-shared": "haresources-duplicate-resource",
    "haresources-twice": "haresources-duplicate-address",
    "haresources-words": "haresources-syntax",
    "heartbeat-deaf": "heartbeat-no-working-link",
    "heartbeat-other-group": "heartbeat-multicast-differs",
    "heartbeat-toy": "heartbeat-test-only-stonith",
    "heartbeat-word-unknown": "heartbeat-unknown-keyword",
    "heuristics-say-nothing": "quorum-device-heuristics-ineffective",
    "host-without-port": "apache-vhost-port-not-listening",
    "ipfail-alone": "heartbeat-ipfail-incomplete",
    "keepalived-refuses": "keepalived-invalid-value",
    "keepalived-word-unknown": "keepalived-unknown-keyword",
    "ldirectord-elsewhere": "ldirectord-wrong-address-or-file",
    "left-alone": "resource-missing-from-group",
    "left-ban": "leftover-location-constraint",
    "left-maintenance": "cluster-in-maintenance",
    "left-standby": "node-in-standby",
    "left-stopped": "resource-stopped-or-unmanaged",
    "level-unknown": "fencing-level-invalid",
    "link-elsewhere": "corosync-link-network-mismatch",
    "link-noticed-late": "knet-ping-timeout-too-long",
    "links-of-one-port": "corosync-link-number-invalid",
    "links-together": "corosync-links-not-independent",
    "listener-of-another": "oracle-listener-mismatch",
    "listens-at-another": "listens-on-vip-of-other-service",
    "listens-by-ipv4-only": "listens-on-ipv4-only",
    "listens-elsewhere": "listens-on-wrong-address",
    "listens-for-itself": "database-loopback-only",
    "listens-too-early": "listens-before-address-starts",
    "lock-not-shared": "ctdb-recovery-lock-not-shared",
    "locks-missing": "lock-manager-missing",
    "locks-not-fenced": "dlm-on-fail-not-fence",
    "made-otherwise": "fstype-differs-from-mkfs",
    "migration-void": "live-migration-storage-not-shared",
    "monitor-gives-up": "monitor-timeout-too-short",
    "mounted-from-itself": "nfs-mount-from-own-vip",
    "moves-to-balance": "no-resource-stickiness",
    "multicast-heard-by-none": "corosync-multicast-invalid",
    "name-of-another-address": "hosts-file-wrong-address",
    "never-stays": "negative-stickiness",
    "nfs-state-stays": "nfs-state-not-shared",
    "nfs-waits": "nfs-server-settings",
    "no-number": "invalid-score-or-duration",
    "no-other-node": "no-failover-target",
    "no-room": "utilization-exceeded-or-ignored",
    "no-router-id": "keepalived-invalid-router-id",
    "no-such-key": "heartbeat-auth-key-missing",
    "nobody-fences": "node-without-fence-device",
    "nobody-let-in": "unusable-listen-settings",
    "node-file-wrong": "harmful-node-setting",
    "node-misspelt": "heartbeat-misspelt-node",
    "nodes-alike": "duplicate-node-identity",
    "nopreempt-of-the-lower": "keepalived-nopreempt-lower-priority",
    "not-after-fencing": "resource-does-not-require-fencing",
    "not-announced": "keepalived-no-gratuitous-arp",
    "not-on-its-disk": "data-not-on-shared-storage",
    "not-unfenced": "unfencing-missing",
    "nothing-tracked": "keepalived-check-not-tracked",
    "number-twice": "duplicate-lun-or-probe-port",
    "off-is-not-sure": "fence-method-cycle",
    "one-bmc-for-all": "bmc-target-mismatch",
    "one-link": "corosync-single-link",
    "only-asked": "no-isolating-fence-device",
    "operation-twice": "duplicate-operation",
    "order-in-a-circle": "order-cycle",
    "order-of-no-action": "order-without-then-action",
    "order-one-way": "order-not-symmetrical",
    "outlet-of-two": "fence-plug-mapped-twice",
    "page-not-there": "monitor-url-not-served",
    "pages-elsewhere": "document-root-not-on-shared-storage",
    "partners-differ": "sap-or-iscsi-parameter-mismatch",
    "paths-queue-for-ever": "multipath-queues-forever",
    "ping-itself": "heartbeat-ping-targets-cluster",
    "ping-says-nothing": "ping-ineffective",
    "pool-never-up": "lvs-quorum-or-sorry-server",
    "port-twice": "port-conflict",
    "power-supplies-apart": "redundant-power-not-fenced",
    "preempt-delay-void": "keepalived-preempt-delay-ignored",
    "probe-elsewhere": "load-balancer-probe-not-colocated",
    "promoted-twice": "database-multiple-primaries",
    "promoted-without-order": "order-without-promote",
    "proxied-to-nobody": "proxy-wrong-backend-port",
    "proxied-to-one-node": "proxy-backend-fixed-address",
    "proxied-to-unknown": "nginx-unknown-upstream",
    "proxy-asks-itself": "haproxy-bind-conflict",
    "proxy-check-of-a-port": "haproxy-clustercheck-tcp-only",
    "proxy-check-of-no-http": "haproxy-httpchk-on-database-port",
    "proxy-left-disabled": "haproxy-disabled-servers",
    "proxy-modes": "haproxy-harmful-setting",
    "proxy-not-ready": "haproxy-nonlocal-bind",
    "proxy-peer-unknown": "haproxy-unknown-peer",
    "proxy-refuses": "haproxy-invalid-config",
    "proxy-server-twice": "haproxy-duplicate-server",
    "proxy-several-writers": "haproxy-multiple-writers",
    "proxy-slow-check": "haproxy-slow-check",
    "proxy-speaks-otherwise": "haproxy-protocol-mismatch",
    "proxy-without-check": "haproxy-server-without-check",
    "proxy-word-unknown": "haproxy-unknown-keyword",
    "proxy-writes-to-replicas": "haproxy-writes-to-replicas",
    "quorum-device-inside": "quorum-device-inside-cluster",
    "quorum-device-refuses": "quorum-device-invalid-config",
    "quorum-device-uneven": "quorum-device-ffsplit-odd-nodes",
    "quorum-disk-asks-itself": "quorum-disk-misconfigured",
    "quorum-disk-never-votes": "quorum-disk-min-score-too-high",
    "quorum-disk-slower": "quorum-disk-slower-than-token",
    "real-server-wrong": "lvs-invalid-real-server",
    "redis-for-itself": "redis-harmful-setting",
    "remote-is-a-member": "remote-node-address-conflict",
    "replica-allows-less": "postgresql-limits-differ",
    "replica-called-otherwise": "postgresql-application-name",
    "replica-follows-nobody": "postgresql-replication-source",
    "replica-not-let-in": "postgresql-replica-rejected",
    "replica-without-password": "redis-missing-masterauth",
    "replicas-alike": "mysql-replica-identity",
    "replicas-not-told": "promotable-database-settings",
    "replicas-number-alike": "mysql-auto-increment-collision",
    "rings-as-one": "corosync-rings-not-redundant",
    "role-unknown": "acl-role-undefined-or-ignored",
    "roles-exchanged": "keepalived-notify-scripts-swapped",
    "route-by-itself": "route-gateway-is-cluster-address",
    "route-leads-nowhere": "keepalived-invalid-route-gateway",
    "router-forwards-nothing": "ip-forwarding-off",
    "router-id-twice": "keepalived-duplicate-router-id",
    "routes-differ": "keepalived-routes-differ",
    "samba-shut-in": "samba-not-listening-on-vip",
    "server-left-out": "lvs-zero-weight",
    "server-not-checked": "lvs-real-server-check-or-port",
    "serves-its-own-node": "application-loopback-only",
    "set-binds-nobody": "resource-set-ineffective",
    "setup-differs": "pcs-setup-address-mismatch",
    "share-not-shared": "samba-share-on-local-disk",
    "shutdown-cut-short": "shutdown-escalation-too-short",
    "slow-check": "keepalived-slow-check",
    "start-tried-for-ever": "start-retried-forever",
    "started-beside": "started-outside-cluster",
    "starts-before-its-disk": "service-starts-before-mount",
    "stop-blocks": "stop-on-fail-block",
    "strict": "keepalived-vrrp-strict",
    "sync-daemon-unknown": "lvs-sync-daemon-unknown-instance",
    "sync-group-alone": "keepalived-sync-group-single-member",
    "sync-group-torn": "keepalived-sync-group-mismatch",
    "sync-group-unknown": "keepalived-sync-group-unknown-member",
    "ticket-of-a-part": "ticket-covers-part-of-group",
    "time-never": "date-spec-never-matches",
    "toy-fencing": "test-only-fence-agent",
    "tracks-no-card": "keepalived-wrong-tracked-interface",
    "two-masters": "keepalived-priority-conflict",
    "unit-not-there": "systemd-unit-misspelt",
    "unit-twice": "systemd-unit-managed-twice",
    "unknown-check": "keepalived-undefined-check",
    "value-voids": "harmful-option-value",
    "virtual-server-elsewhere": "lvs-address-not-a-vip",
    "volume-group-other": "wrong-volume-group-activated",
    "votes-of-nobody": "expected-votes-missing",
    "votes-of-one": "node-has-half-of-votes",
    "weight-cannot-matter": "keepalived-ineffective-weight",
    "word-unknown": "option-misspelt",
}


def current_invariant(name: Any) -> Any:
    """Return the current name of an invariant. Anything but a former name is returned unchanged."""
    return INVARIANTS.get(name, name) if isinstance(name, str) else name


def with_current_keys(document: Any, table: Mapping[str, str], root: str = "") -> Any:
    """Return a copy of the unvalidated ``document`` with each former key in ``table`` replaced by the current one.

    A mapping that has both spellings keeps both, so that validation refuses the former one.

    Args:
        document: Parsed YAML or JSON.
        table: {dotted path of the former key: current key}.
        root: The path of ``document`` in the table, such as "profile". Paths outside it are ignored.
    """
    for path, former, current in _renames(table, root):
        document = _rename_key(document, path, former, current)
    return document


def with_former_keys(document: Any, table: Mapping[str, str], root: str = "") -> Any:
    """Reverse ``with_current_keys``. Hashes are taken from this form, so that a rename does not change them."""
    for path, former, current in _renames(table, root):
        document = _rename_key(document, path, current, former)
    return document


def _renames(table: Mapping[str, str], root: str) -> list[tuple[list[str], str, str]]:
    """Return (path from ``root`` to the mapping, former key, current key) for each entry below ``root``."""
    prefix = f"{root}." if root else ""
    renames = []
    for dotted_path, current in table.items():
        if dotted_path.startswith(prefix):
            *path, former = dotted_path.removeprefix(prefix).split(".")
            renames.append((path, former, current))
    return renames


def _rename_key(value: Any, path: list[str], old: str, new: str) -> Any:
    if isinstance(value, list | tuple) and path[:1] == ["*"]:
        return [_rename_key(item, path[1:], old, new) for item in value]
    if not isinstance(value, dict):
        return value
    if path:
        return {
            key: _rename_key(item, path[1:], old, new) if path[0] in ("*", key) else item for key, item in value.items()
        }
    return value if new in value else {new if key == old else key: item for key, item in value.items()}
