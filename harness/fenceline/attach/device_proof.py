"""Proves that a fence device belongs to its node, or finds that the user has vouched for it.

The proof is the UUID of the machine that the device's BMC switches, which the node must report as its own. It only
reads, and runs no fence agent, whose parameters can name any program.
"""

from __future__ import annotations

import hashlib
import json
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path

from fenceline.attach.audit import AuditLog
from fenceline.attach.machine_uuid import normalized_uuid
from fenceline.attach.power import PowerSwitch
from fenceline.attach.relay import RelaySession
from fenceline.attach.settings import FILE, HOST_NAME_PATTERN, AttachError, AttachSettings
from fenceline.core.masking import is_secret
from fenceline.core.terminal import one_line
from fenceline.stacks.attached import FenceDevice

_PROGRAM = Path(__file__).with_name("programs") / "bmc_uuid.py"
_TIMEOUT_S = 60.0
#: The firmware's UUID, and the one that the node's own BMC reports through the system interface. They may differ.
_UUID_COMMAND = (
    "cat /sys/class/dmi/id/product_uuid; [ ! -e /dev/ipmi0 ] || timeout 20 ipmitool raw 0x06 0x37 | tr -d '\\n'"
)
#: {agent that can be proved: the parameters that it has by default}. The IPMI agents are links to one program.
_AGENTS = {
    "fence_redfish": {"protocol": "redfish"},
    **{f"fence_{name}": {"protocol": "ipmi"} for name in ("ipmilan", "imm", "idrac")},
    **{f"fence_{name}": {"protocol": "ipmi", "lanplus": "1"} for name in ("ipmilanplus", "ilo3", "ilo4", "ilo5")},
}
_OLD_NAMES = {"ipaddr": "ip", "login": "username", "passwd": "password"}
#: Parameters that have no say in which machine is switched. Any other one may.
_IRRELEVANT = re.compile(r"timeout|wait|retry|delay|verbose|debug|quiet|^pcmk_")


class UnprovedDevices(AttachError):
    """Some fence devices may switch other machines. ``entries`` has, by node, what vouches for them."""

    def __init__(self, message: str, entries: dict[str, list[str]]) -> None:
        super().__init__(message)
        self.entries = entries


@dataclass(frozen=True)
class DeviceStatus:
    """What is known of the ``device`` of ``node``.

    Attributes:
        text: Why it may be used, or why not.
        entry: What would vouch for it in attach.yaml. None if it may be used, or is known to be wrong.
    """

    node: str
    device: FenceDevice
    may_be_used: bool
    text: str
    entry: str | None = None

    def __str__(self) -> str:
        return one_line(f"{self.device}: {self.text}")


class DeviceProver:
    """Examines fence devices from the members in ``sessions``. Its methods raise the sessions' errors."""

    def __init__(self, settings: AttachSettings, sessions: Mapping[str, RelaySession], audit: AuditLog) -> None:
        self._settings, self._sessions, self._audit = settings, sessions, audit
        reported = {node: _own_uuids(session) for node, session in sessions.items()}
        counts = Counter(each for uuids in reported.values() for each in uuids)
        #: {UUID: its node}. One that two nodes have proves nothing.
        self._owners = {each: node for node, uuids in reported.items() for each in uuids if counts[each] == 1}

    def status(self, node: str, switch: PowerSwitch, device: FenceDevice) -> DeviceStatus:
        """Return the status of one ``device`` of ``switch``, which is meant to switch ``node``."""
        runners: list[RelaySession | None] = [None] if switch.runs_on_controller else [*self._sessions.values()]
        parameters = switch.parameters(device, runners[0])
        owners, doubt = self._ask(node, device.agent, parameters, runners)
        if others := sorted(owners - {node}):
            return DeviceStatus(node, device, False, f"it switches {others[0]}: correct its address or its host list")
        if doubt is None:
            return DeviceStatus(node, device, True, "proved by its UUID")
        public = {name: value for name, value in parameters.items() if not is_secret(name)}
        entry = _entry(node, device, public, self._addresses(device, parameters, runners))
        if entry in self._settings.nodes[node].vouched_devices:
            return DeviceStatus(node, device, True, "vouched for")
        return DeviceStatus(node, device, False, f"not proved, because {doubt}", entry)

    def _ask(
        self, node: str, agent: str, parameters: Mapping[str, str], runners: Sequence[RelaySession | None]
    ) -> tuple[set[str], str | None]:
        """Return the members whose UUID a device reports, and why that is no proof for ``node``, or None."""
        if agent not in _AGENTS:
            return set(), f"{agent} cannot tell which machine it switches"
        if (request := _request(agent, parameters)) is None:
            return set(), "a script, a rule or a plug decides how its BMC is reached"
        no_uuid = f"{node} reports no UUID of its own"
        if not self._owners:
            return set(), no_uuid
        # Any member may fence, and each may reach another machine by one name. Many cannot reach their own BMC.
        with ThreadPoolExecutor(len(runners)) as pool:
            results = list(pool.map(lambda runner: self._run(runner, request), runners))
        uuids = {normalized_uuid(output) for is_ok, output in results if is_ok}
        owners = {owner for uuid, owner in self._owners.items() if uuid in uuids}
        if node not in self._owners.values():
            return owners, no_uuid
        if not uuids:
            return owners, f"its BMC does not tell its UUID ({self._audit.masked(results[-1][1].strip()[-200:])})"
        if not uuids <= self._owners.keys():
            return owners, f"its BMC reports another UUID than {node}, so it MAY SWITCH ANOTHER MACHINE"
        return owners, None

    def _run(self, runner: RelaySession | None, request: str) -> tuple[bool, str]:
        if runner is not None:
            result = runner.run(["python3", "-S", "-c", _PROGRAM.read_text()], _TIMEOUT_S, check=False, text=request)
            return result.ok, result.out if result.ok else result.err
        self._audit.record("controller", _PROGRAM.name, request)
        try:
            local = subprocess.run(
                [sys.executable, "-I", _PROGRAM], input=request, capture_output=True, text=True, timeout=_TIMEOUT_S
            )
        except subprocess.TimeoutExpired:
            return False, "no answer"
        return local.returncode == 0, local.stderr if local.returncode else local.stdout

    def _addresses(
        self, device: FenceDevice, parameters: Mapping[str, str], runners: Sequence[RelaySession | None]
    ) -> list[str]:
        """Return the addresses that the device's host name stands for, on the machines that may run its agent."""
        host = replace(device, parameters=parameters).address
        if re.fullmatch(r"[\d.:]*|[][0-9a-fA-F]*:.*:.*", host):  # it is an address
            return []
        command = ["getent", "ahosts", "--", host.partition(":")[0]]
        outputs = [
            runner.run(command, check=False).out
            if runner
            else subprocess.run(command, capture_output=True, text=True, check=False).stdout
            for runner in runners
        ]
        return sorted(set(re.findall(r"^\S+", "".join(outputs), re.M)))


def _own_uuids(session: RelaySession) -> set[bytes]:
    lines = session.run(_UUID_COMMAND, check=False).out.splitlines()
    return {uuid for line in lines if (uuid := normalized_uuid(line))}


def _request(agent: str, parameters: Mapping[str, str]) -> str | None:
    """Return the input of the program, or None if the agent might reach another BMC than the program would."""
    given = {_OLD_NAMES.get(name, name).replace("-", "_"): value for name, value in parameters.items()}
    is_indirect = any(name == "port_as_ip" or name.endswith("_script") for name in given)
    has_own_tool = Path(given.get("ipmitool_path", "ipmitool")).name != "ipmitool"
    has_one_address = re.fullmatch(HOST_NAME_PATTERN, given.get("ip", "").strip("[]"))
    if is_indirect or has_own_tool or not has_one_address or len(given) < len(parameters):
        return None
    values = _AGENTS[agent] | given | {"protocol": _AGENTS[agent]["protocol"]}
    return "".join(f"{name}={one_line(value)}\n" for name, value in values.items())


def _entry(node: str, device: FenceDevice, parameters: Mapping[str, str], addresses: Sequence[str]) -> str:
    """Return the text that vouches for ``device``. It ends with a hash of all that may select the machine."""
    relevant = {name: value for name, value in parameters.items() if not _IRRELEVANT.search(name)}
    digest = hashlib.sha256(json.dumps([node, device.agent, relevant, addresses], sort_keys=True).encode())
    return one_line(f"{device} {digest.hexdigest()[:12]}")


def require_proved(statuses: Sequence[DeviceStatus]) -> None:
    """Raise ``UnprovedDevices`` unless all devices may be used."""
    refused = [status for status in statuses if not status.may_be_used]
    if not refused:
        return
    lines = ["no scenario is run, because any fault may end in fencing, and these devices may switch other machines:"]
    lines += [f"  {status.node}: {status}" for status in refused]
    entries: dict[str, list[str]] = {}
    for status in refused:
        if status.entry:
            entries.setdefault(status.node, []).append(status.entry)
    if entries:
        lines.append(f"Check that each switches its node, and no other machine. Then vouch for it in {FILE}:")
        lines += [f"  nodes.{node}.vouched_devices needs {json.dumps(each)}" for node, each in entries.items()]
    raise UnprovedDevices("\n".join(lines), entries)
