"""Switches a node through stock fence agents (ClusterLabs' fence-agents, doc/FenceAgentAPI.md)."""

from __future__ import annotations

import os
import shlex
import shutil
import signal
import subprocess
from collections.abc import Callable, Sequence

from fenceline.attach import fencer
from fenceline.attach.audit import AuditLog
from fenceline.attach.relay import RelaySession
from fenceline.attach.settings import FILE, AttachError, PowerAgent
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import FencelineError, MachineError, Timeout
from fenceline.core.masking import is_secret
from fenceline.core.places import search_path
from fenceline.core.terminal import one_line
from fenceline.core.wait import Deadline
from fenceline.stacks.attached import FenceDevice

#: A node gives each undo script 20 s.
_SCRIPT_TIMEOUT_S = 12
_STATUS_OFF = 2
_FROM_ENVIRONMENT = "env:"


class PowerSwitch:
    """The fence ``devices`` that together switch ``node``. All methods raise ``MachineError`` if a device fails.

    ``peers`` returns the members that can run the agents now. If it is None, they run on the controller. Only the
    user's own parameters may be used there: those of a cluster can name programs. ``member_name`` is the node's name
    in the cluster's configuration.
    """

    def __init__(
        self,
        node: str,
        devices: Sequence[FenceDevice],
        peers: Callable[[], list[RelaySession]] | None,
        audit: AuditLog,
        member_name: str = "",
    ) -> None:
        self.devices, self.runs_on_controller = devices, peers is None
        self._node, self._peers, self._audit, self._member_name = node, peers, audit, member_name

    @staticmethod
    def on_controller(node: str, power: PowerAgent, audit: AuditLog) -> PowerSwitch:
        """Return the switch for the ``power`` section of ``node`` in attach.yaml."""
        parameters = {name: str(value) for name, value in power.parameters.items()}
        return PowerSwitch(node, [FenceDevice(f"nodes.{node}.power in {FILE}", power.agent, parameters)], None, audit)

    def __str__(self) -> str:
        agents = " and ".join(dict.fromkeys(device.agent for device in self.devices))
        return f"{agents} on {'the controller' if self.runs_on_controller else 'another member'}"

    def is_on(self) -> bool:
        """Return whether any device supplies power."""
        return len(self.devices_off()) < len(self.devices)

    def devices_off(self) -> list[FenceDevice]:
        """Return the devices that supply no power."""
        return [device for device in self.devices if self._run(device, "status") == _STATUS_OFF]

    def restore(self, device: FenceDevice) -> bool:
        """Switch one of the devices on, and return whether it was off.

        The node itself may run the agent, since a wrong device may have switched off its only peer.
        """
        if was_off := self._run(device, "status", may_use_node=True) == _STATUS_OFF:
            self._run(device, "on", may_use_node=True)
        return was_off

    def restore_script(self, session: RelaySession) -> str:
        """Return shell commands that switch the devices on in the background, for the member of ``session``.

        Failures are ignored, because many servers cannot reach their own BMC.
        """
        return "".join(
            f"timeout {_SCRIPT_TIMEOUT_S} {shlex.join(fencer.command(device.agent))} >/dev/null 2>&1 <<'END' &\n"
            f"{self._input(device, 'on', session)}END\n"
            for device in self.devices
        )

    def switch(self, on: bool) -> None:
        """Switch all devices on or off, and wait until they report that state."""
        for device in self.devices:
            self._run(device, "on" if on else "off")

    def parameters(self, device: FenceDevice, peer: RelaySession | None) -> dict[str, str]:
        """Return the parameters of ``device`` with their real values, as ``peer`` or else the controller has them."""
        parameters = {name: self._value(name, value) for name, value in device.parameters.items()}
        for name, path in device.secret_files.items():
            if peer is None or not (result := peer.run(["cat", path], check=False)).ok:
                raise MachineError(f"{path} cannot be read: run `cibsecret sync`")
            parameters[name] = result.out.partition("\n")[0].rstrip()
            self._audit.add_secret(parameters[name])
        return parameters

    def _input(self, device: FenceDevice, action: str, peer: RelaySession | None) -> str:
        parameters = fencer.agent_input(self.parameters(device, peer), action, self._member_name)
        return "".join(f"{name}={one_line(value)}\n" for name, value in parameters.items())

    def _runners(self, may_use_node: bool) -> Sequence[RelaySession | None]:
        if self._peers is None:
            return [None]
        peers = [peer for peer in self._peers() if may_use_node or peer.node != self._node]
        return sorted(peers, key=lambda peer: peer.node == self._node)

    def _run(self, device: FenceDevice, action: str, may_use_node: bool = False) -> int:
        problem, remedy = "no other member is running to try it", "check its address, user name and password"
        timeout_s = fencer.timeout_s(device.parameters, action)
        for peer in self._runners(may_use_node):
            try:
                status, output = self._run_with_retries(peer, device, action, timeout_s)
            except AttachError:
                raise
            except Timeout:
                status, output = -1, f"no result within {timeout_s:g} s"
                remedy = f"check its address, and raise its pcmk_{action}_timeout if it is only slow"
            except FencelineError as error:
                status, output = -1, error.message
            if _is_success(action, status):
                return status
            last_line = self._audit.masked(output.strip().rpartition("\n")[2][-200:])
            problem = f"{device.agent} on {peer.node if peer else 'the controller'}: {last_line or f'status {status}'}"
        raise MachineError(
            f"the fence device of {self._node} ({device.name}) does not answer to '{action}' ({problem}): {remedy}"
        )

    def _run_with_retries(
        self, peer: RelaySession | None, device: FenceDevice, action: str, timeout_s: float
    ) -> tuple[int, str]:
        text, deadline = self._input(device, action, peer), Deadline(HOST_CLOCK, timeout_s)
        status, output = self._run_agent(peer, device.agent, text, timeout_s)
        for _ in range(fencer.attempts(device.parameters, action) - 1):
            is_too_late = deadline.elapsed_s + fencer.RETRY_DELAY_S > fencer.RETRY_SHARE * timeout_s
            if _is_success(action, status) or status < 0 or is_too_late:  # negative: the agent did not run
                break
            HOST_CLOCK.sleep(fencer.RETRY_DELAY_S)
            status, output = self._run_agent(peer, device.agent, text, deadline.remaining_s)
        return status, output

    def _value(self, name: str, value: str) -> str:
        is_variable = self.runs_on_controller and value.startswith(_FROM_ENVIRONMENT)
        if is_variable:
            variable = value.removeprefix(_FROM_ENVIRONMENT)
            if variable not in os.environ:
                raise AttachError(f"{FILE}: nodes.{self._node}.power: {name}: set the environment variable {variable}")
            value = os.environ[variable]
        if is_variable or is_secret(name):
            self._audit.add_secret(value)
        return value

    def _run_agent(self, peer: RelaySession | None, agent: str, text: str, timeout_s: float) -> tuple[int, str]:
        """Return the agent's exit status and its message. Raise ``Timeout`` after ``timeout_s``."""
        if peer is not None:
            remote = peer.run(fencer.command(agent), timeout_s, check=False, text=text)
            return remote.status, remote.err or remote.out
        path = shutil.which(agent, path=search_path())
        if path is None:
            return -1, "it is not installed: apt-get install fence-agents"
        self._audit.record("controller", agent, text)
        command = ["timeout", "--signal=KILL", f"{timeout_s:.3f}", *fencer.command(path)]  # it kills ipmitool too
        local = subprocess.run(command, input=text, capture_output=True, text=True, check=False)
        if local.returncode == -signal.SIGKILL:
            raise Timeout(f"{agent} did not end within {timeout_s:g} s", timeout_s)
        return local.returncode, local.stderr or local.stdout


def _is_success(action: str, status: int) -> bool:
    return status == 0 or (action, status) == ("status", _STATUS_OFF)
