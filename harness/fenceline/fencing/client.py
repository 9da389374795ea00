"""Queries a node's BMC (its IPMI fence device) with ipmitool, as any other client would.

ipmitool runs on the host inside the fabric, the cluster's virtual network. If the fabric is simulated, it runs on one
of the cluster's nodes.
"""

from __future__ import annotations

import shutil
import subprocess
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol, cast

from fenceline.core.errors import HostError, Timeout
from fenceline.machines.network.protocols import HostNetworks, Networks
from fenceline.model.addressing import bmc_address
from fenceline.model.fencing import BMC_USER

if TYPE_CHECKING:
    from fenceline.core.clock import Clock
    from fenceline.machines.protocol import Session
    from fenceline.model.topology import Topology

_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
_TIMEOUT_MARGIN_S = 10.0  # added to the time that the device may take


@dataclass(frozen=True, slots=True)
class IpmiResult:
    """The result of ipmitool: whether it exited with 0, its output, and its duration."""

    ok: bool
    text: str
    seconds: float


class BmcCluster(Protocol):
    """The parts of a cluster that are needed to query one of its BMCs."""

    topology: Topology
    fabric: Networks
    bmc_password: str

    @property
    def clock(self) -> Clock: ...
    def is_running(self, node: str) -> bool: ...
    def session(self, node: str) -> Session: ...


def query_bmc(cluster: BmcCluster, node: str, *command: str, timeout_s: float = 1.0) -> IpmiResult:
    """Send a chassis command to the BMC of ``node``: ``query_bmc(cluster, "rs-01", "power", "status")``.

    The request is repeated once if the BMC does not reply within ``timeout_s``.

    Raises:
        HostError: If ipmitool is not installed, or no node is running that could send the request.
    """
    run = _run_on_host if cluster.fabric.is_on_host else _run_in_guest
    if cluster.fabric.is_on_host:  # the host's programs do not run on the cluster's clock
        timeout_s *= cluster.clock.time_scale
    # -E takes the password from IPMI_PASSWORD, -N is the timeout of one attempt, and -R the number of attempts.
    arguments = [
        "ipmitool",
        "-I",
        "lanplus",
        "-H",
        str(bmc_address(cluster.topology, node)),
        "-U",
        BMC_USER,
        "-E",
        "-v",
        "-N",
        f"{max(1, round(timeout_s))}",
        "-R",
        "2",
        "chassis",
        *command,
    ]
    start_s = cluster.clock.now()
    result = run(cluster, node, arguments, 2 * timeout_s + _TIMEOUT_MARGIN_S)
    seconds = cluster.clock.now() - start_s
    if result is None:
        return IpmiResult(False, "no answer", seconds)
    status, out, err = result
    # With -v, stderr says why a login was refused. After a success it has only debugging output.
    messages = [
        line.strip("> ")
        for line in (out + ("" if status == 0 else err)).splitlines()
        if line and not line.startswith(("Loading", "Using best"))
    ]
    return IpmiResult(status == 0, "; ".join(messages), seconds)


def _run_on_host(cluster: BmcCluster, node: str, arguments: list[str], timeout_s: float) -> tuple[int, str, str] | None:
    # Check first: otherwise the wrapper command fails, which looks like a device that does not reply.
    if shutil.which("ipmitool", path=_PATH) is None:
        raise HostError("ipmitool is not installed: `fenceline doctor` shows how to install it")
    fabric = cast(HostNetworks, cluster.fabric)  # the caller checked is_on_host
    try:
        result = subprocess.run(
            fabric.command(arguments),
            env={"IPMI_PASSWORD": cluster.bmc_password, "PATH": _PATH},
            capture_output=True,
            text=True,
            timeout=timeout_s,
            check=False,
        )
    except subprocess.TimeoutExpired:
        return None
    return result.returncode, result.stdout, result.stderr


def _run_in_guest(
    cluster: BmcCluster, node: str, arguments: list[str], timeout_s: float
) -> tuple[int, str, str] | None:
    topology = cluster.topology
    management_network = topology.networks_with("management")[0]
    client_node = next(
        (
            name
            for name in topology.cluster_nodes
            if name != node and management_network in topology.networks_of(name) and cluster.is_running(name)
        ),
        None,
    )
    if client_node is None:
        raise HostError(f"no running node can query the fencing device of {node}")
    try:
        # Pass the password on stdin to keep it out of the command log.
        result = cluster.session(client_node).run(
            "read -r IPMI_PASSWORD; export IPMI_PASSWORD; " + " ".join(arguments),
            within=timeout_s,
            check=False,
            text=f"{cluster.bmc_password}\n",
        )
    except Timeout:
        return None
    return result.status, result.out, result.err
