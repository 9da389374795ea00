"""Lint rules on small configurations: a correct cluster has no diagnostic, and one changed line causes exactly one."""

import pytest

from tests.config.clusters import CLEAN, diagnose
from tests.config.lint.rules_helpers import DEFECTS, THIRD_NODE, with_changes


@pytest.mark.parametrize("cluster", CLEAN)
def test_a_correct_cluster_has_no_diagnostic(cluster):
    assert diagnose(CLEAN[cluster]) == []


@pytest.mark.parametrize(
    ("rule", "cluster", "changes", "fragment"),
    DEFECTS,
    ids=[f"{defect[0]}-{index}" for index, defect in enumerate(DEFECTS)],
)
def test_a_defect_gives_one_diagnostic_at_its_line(rule, cluster, changes, fragment):
    files = with_changes(cluster, changes)
    diagnostics = diagnose(files)
    assert [diagnostic.rule for diagnostic in diagnostics] == [rule]
    name, _, line = diagnostics[0].location.rpartition(":")
    assert fragment in files[name].splitlines()[int(line) - 1]


def test_three_nodes_need_no_delay():
    files = with_changes(
        "pacemaker",
        {
            "corosync.conf": [THIRD_NODE, ("    two_node: 1\n", ""), ("votes: 2", "votes: 3")],
            "crm.txt": [
                ("node 2: two", "node 2: two\nnode 3: three"),
                (" pcmk_delay_base=8s", ""),
                ("two stonith:fence_ipmilan", "two stonith:fence_vmware_soap"),
                ("pcmk_host_list=two", 'pcmk_host_list="two three"'),
            ],
        },
    )
    assert diagnose(files) == []
