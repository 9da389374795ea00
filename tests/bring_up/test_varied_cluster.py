"""A variation that the running software does not show makes the run INVALID."""

from types import SimpleNamespace

import pytest

from fenceline.bring_up.variation import VariedCluster
from fenceline.core.errors import CommandFailed, FaultError
from fenceline.model.load import load_with_overrides
from fenceline.model.variation import varied_changes

CIB = """<configuration><resources><primitive id="f" class="stonith" type="fence_ipmilan"><instance_attributes>
<nvpair name="password" value="4711"/><nvpair name="pcmk_delay_base" value="9s"/><nvpair name="cmd" value="a --pw b"/>
</instance_attributes></primitive></resources></configuration>"""


class Members:
    """The members of web-iscsi. Each has a token, and a state that the command ``change`` changes."""

    def __init__(self, *settings, tokens=(3000, 3000), notes=""):
        changes = varied_changes("web-iscsi", [], None, settings)
        self.topology = load_with_overrides("web-iscsi", [], changes, "")
        self.tokens, self.notes, self.state = dict(zip(self.topology.cluster_nodes, tokens, strict=True)), notes, 0
        self.bmc_password, self.events = "", []
        self.clock, self.log = SimpleNamespace(sleep=lambda _: None), SimpleNamespace(add=self.events.append)
        self.waits = SimpleNamespace(healthy=lambda _: None)

    def session(self, node):
        return SimpleNamespace(run=lambda script, **_: SimpleNamespace(out=self._output(node, script)))

    def poll(self, condition, *_, **__):
        if not condition():
            raise FaultError("not in time")

    def _output(self, node, script):
        if script == "false" or (script.startswith("corosync-cmapctl") and self.tokens[node] is None):
            raise CommandFailed("it failed", "no such thing", 1)
        if script == "change":
            self.state += 1
        if script.startswith("token "):
            self.tokens = dict.fromkeys(self.tokens, int(script.split()[1]))
        if script.startswith("corosync-cmapctl"):
            return f"totem.token (u32) = {self.tokens[node]}\n"
        return CIB if script.startswith("cibadmin") else self.notes if "cmp -s" in script else str(self.state)


def test_a_setting_that_every_member_reports_is_recorded_without_secrets():
    varied = VariedCluster(members := Members("stack.token=3s"))
    varied.apply()
    varied.record()
    assert members.events[0].settings == {
        "config.corosync.totem.token": "3000",
        "config.cib.resources.f.agent": "stonith:fence_ipmilan",
        "config.cib.resources.f.parameters.pcmk_delay_base": "9s",
    }


@pytest.mark.parametrize(
    ("tokens", "problem"),
    [((3000, 1000), "totem.token is 1000 on rs-02, instead of 3000"), ((None, 3000), "rs-01 does not report")],
)
def test_a_setting_that_one_member_lacks_had_no_effect(tokens, problem):
    with pytest.raises(FaultError, match=f"had no effect: .*{problem}"):
        VariedCluster(Members("stack.token=3s", tokens=tokens)).apply()


@pytest.mark.parametrize(
    ("notes", "problem"),
    [("had /etc/a\nsame /etc/a", "/etc/a had this content already"), ("had /etc/a\nlost 0", "was replaced or hidden")],
)
def test_a_file_that_was_the_same_or_is_gone_had_no_effect(notes, problem):
    with pytest.raises(FaultError, match=problem):
        VariedCluster(Members("/etc/a=b", notes=notes)).apply()


@pytest.mark.parametrize(
    ("command", "problem"),
    [("true", "changed no setting"), ("false", "failed on rs-01: no such thing"), ("token 60000", "stack.token=60s")],
)
def test_a_command_must_succeed_change_something_and_not_mislead_the_judge(command, problem):
    with pytest.raises(FaultError, match=problem):
        VariedCluster(Members(f'variation.commands=["{command}"]')).apply()


def test_a_member_command_runs_on_every_member():
    VariedCluster(members := Members("variation.member_commands=[change]")).apply()
    assert members.state == 2
