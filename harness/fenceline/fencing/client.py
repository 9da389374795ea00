"""The harness's own look at a fencing device: ipmitool from inside the fabric, like any other client of it; where the
fabric is not the host's, from one of its machines."""

from __future__ import annotations

import shutil
import subprocess
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from fenceline.core.errors import HostError, Timeout
from fenceline.machines.network.protocols import Networks
from fenceline.model.addressing import bmc_address
from fenceline.model.fencing import BMC_USER

if TYPE_CHECKING:
    from fenceline.core.clock import Clock
    from fenceline.machines.protocol import Session
    from fenceline.model.topology import Topology

_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
_MARGIN = 10.0  # s that a call may take beyond what the device may


@dataclass(frozen=True, slots=True)
class IpmiAnswer:
    """What ipmitool gave: ``ok`` whether it exited with 0, ``text`` its words, ``seconds`` how long it took."""

    ok: bool
    text: str
    seconds: float


class Asked(Protocol):
    """What must be known of a cluster to ask one of its fencing devices."""

    topology: Topology
    clock: Clock
    fabric: Networks
    bmc_password: str

    def is_running(self, node: str) -> bool: ...
    def session(self, node: str) -> Session: ...


def ask_bmc(cluster: Asked, node: str, *command: str, patience: float = 1.0) -> IpmiAnswer:
    """Asks the BMC of ``node``: ``ask_bmc(cluster, "rs-01", "power", "status")``. A device that does not answer
    within ``patience`` seconds is asked once more.

    Raises:
        HostError: there is no ipmitool on this host, or no machine that could ask runs.
    """
    words = ["ipmitool", "-I", "lanplus", "-H", str(bmc_address(cluster.topology, node)), "-U", BMC_USER, "-E", "-v",
             "-N", f"{max(1, round(patience))}", "-R", "2", "chassis", *command]
    begun = cluster.clock.now()
    run = _on_host if cluster.fabric.is_on_host else _in_guest
    done = run(cluster, node, words, 2 * patience + _MARGIN)
    seconds = cluster.clock.now() - begun
    if done is None:
        return IpmiAnswer(False, "no answer", seconds)
    status, out, err = done
    # -v tells why a login is refused; of a call that went well it tells only ipmitool's own doings
    told = [line.strip("> ") for line in (out + ("" if status == 0 else err)).splitlines()
            if line and not line.startswith(("Loading", "Using best"))]
    return IpmiAnswer(status == 0, "; ".join(told), seconds)


def _on_host(cluster: Asked, node: str, words: list[str], within: float) -> tuple[int, str, str] | None:
    # what runs it inside the fabric would only fail, which looks like a device that does not answer
    if shutil.which("ipmitool", path=_PATH) is None:
        raise HostError("ipmitool is not installed: `fenceline doctor` says what installs it")
    try:
        done = subprocess.run(cluster.fabric.command(words), env={"IPMI_PASSWORD": cluster.bmc_password, "PATH": _PATH},
                              capture_output=True, text=True, timeout=within, check=False)
    except subprocess.TimeoutExpired:
        return None
    return done.returncode, done.stdout, done.stderr


def _in_guest(cluster: Asked, node: str, words: list[str], within: float) -> tuple[int, str, str] | None:
    topology = cluster.topology
    managed = topology.networks_with("management")[0]
    asks = next((name for name in topology.cluster_nodes if name != node and managed in topology.networks_of(name)
                 and cluster.is_running(name)), None)
    if asks is None:
        raise HostError(f"no machine runs that could ask the fencing device of {node}")
    try:
        # the password is not to be seen in the log of commands
        done = cluster.session(asks).run("read -r IPMI_PASSWORD; export IPMI_PASSWORD; " + " ".join(words),
                                         within=within, check=False, text=f"{cluster.bmc_password}\n")
    except Timeout:
        return None
    return done.status, done.out, done.err
