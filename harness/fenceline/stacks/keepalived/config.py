"""Generation of keepalived.conf and haproxy.cfg for a topology. See keepalived.conf(5).

A director is a node that runs keepalived. It forwards the requests for a service to the real servers.
"""

from __future__ import annotations

from collections.abc import Mapping

from fenceline.model.addressing import address, device, vip_with_prefix
from fenceline.model.topology import Service, Topology, VirtualServer
from fenceline.stacks.keepalived.settings import settings_of

RUN_DIRECTORY = "/run/fenceline"
NOTIFY_SCRIPT_PATH = "/usr/lib/fenceline/notify-vrrp"
LOAD_IPVS = "modprobe -a ip_vs ip_vs_rr ip_vs_wrr ip_vs_lc ip_vs_wlc ip_vs_sh ip_vs_dh"
LOGS = ("/var/log/keepalived.log",)
#: keepalived starts this script with the path of its FIFO, and writes `INSTANCE "NAME" STATE PRIORITY` lines to the
#: FIFO. A notify script would be one process per state change, and two quick changes could finish out of order. Each
#: state file is renamed into place, so it is never half written.
NOTIFY_SCRIPT = f"""\
#!/bin/sh
while read -r kind name state priority; do
  case "$kind-$state" in INSTANCE-MASTER | INSTANCE-BACKUP | INSTANCE-FAULT | INSTANCE-STOP) ;; *) continue ;; esac
  name=${{name#?}} name=${{name%?}}  # its quotes
  echo "$state" > {RUN_DIRECTORY}/.vrrp-$name && mv {RUN_DIRECTORY}/.vrrp-$name {RUN_DIRECTORY}/vrrp-$name
done < "$1"
"""
#: This value in a track file puts the instance into FAULT, so it gives up its VIP.
FAULT_WEIGHT = -254
_TOP_PRIORITY, _PRIORITY_STEP = 200, 10


def keepalived_conf(topology: Topology, node: str) -> str:
    """Return the text of keepalived.conf for ``node``."""
    lines = [
        "global_defs {",
        f"    router_id {node}",
        "    vrrp_version 3",
        "    script_user root",
        "    enable_script_security",
        "    checker_log_all_failures true",
        f"    vrrp_notify_fifo {RUN_DIRECTORY}/notify.fifo",
        f"    vrrp_notify_fifo_script {NOTIFY_SCRIPT_PATH}",
        *_extra_lines(settings_of(topology).extra.global_defs),
        "}",
    ]
    for name, script in settings_of(topology).track_scripts.items():
        lines += [
            f"vrrp_script {name} {{",
            f'    script "{script.script}"',
            f"    interval {script.interval:g}",
            *(_timeout_lines(topology) if script.fall == 1 else []),
            f"    fall {script.fall}",
            f"    rise {script.rise}",
            *([f"    weight {script.weight}"] if script.weight else []),
            "}",
        ]
    for name, members in settings_of(topology).sync_groups.items():
        # Without sync_group_tracking_weight, the members' track files and weights would be ignored.
        lines += [
            f"vrrp_sync_group {name} {{",
            "    group {",
            *(f"        {member}" for member in members),
            "    }",
            "    sync_group_tracking_weight",
            "}",
        ]
    for number, (name, service) in enumerate(topology.services.items()):
        lines += _check_lines(topology, name, service)
        lines += _instance_lines(topology, node, name, service, settings_of(topology).router_id_first + number)
    for service in topology.services.values():
        if service.virtual_server:
            lines += _virtual_server_lines(topology, service, service.virtual_server)
    return "\n".join([*lines, *settings_of(topology).extra.text.splitlines()]) + "\n"


def _extra_lines(keywords: Mapping[str, str], indent: int = 4) -> list[str]:
    """Return the lines for keywords that are passed through."""
    return [f"{' ' * indent}{keyword} {value}".rstrip() for keyword, value in keywords.items()]


def priority(topology: Topology, service: str, node: str) -> int:
    """Return the VRRP priority of ``node``. The service's preferred node has the highest."""
    if node in settings_of(topology).priorities:
        return settings_of(topology).priorities[node]
    return _TOP_PRIORITY - _PRIORITY_STEP * topology.preferred_nodes(service).index(node)


def track_file(service: str) -> str:
    """Return the path of the track file that moves ``service`` off a node."""
    return f"{RUN_DIRECTORY}/weight-{service}"


def _timeout_lines(topology: Topology) -> list[str]:
    timeout_s = settings_of(topology).check_timeout
    return [f"    timeout {timeout_s:g}"] if timeout_s else []


def _check_lines(topology: Topology, name: str, service: Service) -> list[str]:
    lines = [f"track_file weight-{name} {{", f"    file {track_file(name)}", "    weight 1", "}"]
    weight = [f"    weight {settings_of(topology).check_weight}"] if settings_of(topology).check_weight else []
    if service.daemon and settings_of(topology).check == "process":
        lines += [f"vrrp_track_process check-{name} {{", f"    process {service.daemon.name}", *weight, "}"]
    elif service.daemon and settings_of(topology).check == "script":
        lines += [
            f"vrrp_script check-{name} {{",
            f'    script "/usr/bin/pgrep -x {service.daemon.name}"',
            f"    interval {settings_of(topology).check_interval:g}",
            *_timeout_lines(topology),
            "    fall 1",
            "    rise 1",
            *weight,
            "}",
        ]
    return lines


def _instance_lines(topology: Topology, node: str, name: str, service: Service, router_id: int) -> list[str]:
    stack = settings_of(topology)
    network = topology.networks_with(stack.adverts_on)[0]
    interface = device(topology, node, topology.networks_with("service")[0])
    lines = [
        f"vrrp_instance {name} {{",
        f"    state {stack.states.get(node, 'BACKUP')}",
        f"    interface {device(topology, node, network)}",
        f"    virtual_router_id {router_id}",
        f"    priority {priority(topology, name, node)}",
        f"    advert_int {stack.advert_interval:g}",
    ]
    if not service.domain.failback:
        lines.append("    nopreempt")
    elif stack.preempt_delay:
        lines.append(f"    preempt_delay {stack.preempt_delay:g}")
    if stack.transport == "unicast":
        lines += [f"    unicast_src_ip {address(topology, node, network)}", "    unicast_peer {"]
        lines += [f"        {address(topology, peer, network)}" for peer in topology.cluster_nodes if peer != node]
        lines.append("    }")
    lines += [
        "    virtual_ipaddress {",
        f"        {vip_with_prefix(topology, service.required_vip.address)} dev {interface}",
        "    }",
    ]
    lines += ["    track_interface {", f"        {interface}", "    }"]
    lines += ["    track_file {", f"        weight-{name}", "    }"]
    scripts = [
        script for script, settings in stack.track_scripts.items() if not settings.services or name in settings.services
    ]
    if service.daemon and stack.check == "process":
        lines += ["    track_process {", f"        check-{name}", "    }"]
    elif service.daemon and stack.check == "script":
        scripts.append(f"check-{name}")
    if scripts:
        lines += ["    track_script {", *(f"        {script}" for script in scripts), "    }"]
    extra = stack.extra.vrrp_instance | stack.extra.services.get(name, {})
    return [*lines, *_extra_lines(extra), "}"]


def _virtual_server_lines(topology: Topology, service: Service, virtual_server: VirtualServer) -> list[str]:
    network = topology.networks_with("service")[0]
    lines = [
        f"virtual_server {service.required_vip.address} {virtual_server.port} {{",
        f"    delay_loop {virtual_server.interval:g}",
        f"    lb_algo {virtual_server.algorithm}",
        f"    lb_kind {virtual_server.forwarding.upper()}",
        "    protocol TCP",
        *_extra_lines(settings_of(topology).extra.virtual_server),
    ]
    for name in virtual_server.real_servers:
        lines += [f"    real_server {address(topology, name, network)} {virtual_server.port} {{"]
        lines += _extra_lines({"weight": "1"} | settings_of(topology).extra.real_server, 8)
        if virtual_server.check == "http":
            lines += [
                "        HTTP_GET {",
                "            url {",
                "                path /",
                "                status_code 200",
                "            }",
            ]
        else:
            lines.append("        TCP_CHECK {")
        lines += [
            f"            connect_timeout {virtual_server.timeout:g}",
            f"            retry {virtual_server.retries}",
            "            delay_before_retry 1",
            "        }",
            "    }",
        ]
    return [*lines, "}"]


def haproxy_cfg(topology: Topology, name: str, service: Service) -> str:
    """Return the text of haproxy.cfg. HAProxy runs on every director, and serves on the one that has the VIP."""
    network = topology.networks_with("service")[0]
    interval_ms = round(service.builtin_daemon.monitor * 1000)
    servers = "".join(
        f"    server {server} {address(topology, server, network)}:80 check inter {interval_ms}\n"
        for server in service.builtin_daemon.real_servers
    )
    # HAProxy has no default timeouts. These are from Debian's haproxy.cfg.
    extra = "".join(f"{line}\n" for line in _extra_lines(settings_of(topology).extra.haproxy))
    return f"""\
global
    maxconn 2000
    stats socket {RUN_DIRECTORY}/haproxy.sock mode 600
defaults
    mode http
    timeout connect 5s
    timeout client 50s
    timeout server 50s
    option httpchk GET /
{extra}frontend {name}
    bind {service.required_vip.address}:{service.builtin_daemon.port} transparent
    default_backend {name}
backend {name}
    balance roundrobin
{servers}"""
