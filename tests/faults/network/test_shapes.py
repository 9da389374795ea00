"""Partition shapes: pure functions over node names."""

from __future__ import annotations

import pytest

from fenceline.faults.network import shapes

FIVE = ("a", "b", "c", "d", "e")


def reachable_peers(nodes, links, node):
    return {other for other in nodes if (other, node) not in links}


def test_groups_lose_every_link_between_them_and_none_inside():
    links = shapes.groups([("a", "b"), ("c",), ("d", "e")])
    assert reachable_peers(FIVE, links, "a") == {"a", "b"}
    assert reachable_peers(FIVE, links, "c") == {"c"}
    assert all((receiver, sender) in links for sender, receiver in links)


@pytest.mark.parametrize("parts", [[("a",)], [("a",), ()], [("a", "b"), ("b",)], []])
def test_invalid_groups_are_refused(parts):
    with pytest.raises(ValueError, match="partition"):
        shapes.groups(parts)


@pytest.mark.parametrize("count", range(2, 8))
def test_halves_and_isolate_include_every_node(count):
    nodes = [f"n{number}" for number in range(count)]
    for parts in (shapes.halves(nodes), shapes.isolate(nodes, "n1")):
        assert sorted(node for part in parts for node in part) == nodes
    small, large = shapes.halves(nodes)
    assert 0 <= len(large) - len(small) <= 1
    assert shapes.isolate(nodes, "n1")[0] == ("n1",)


def test_one_way_loses_one_direction():
    assert shapes.one_way("a", "b") == {("a", "b")}
    with pytest.raises(ValueError, match="itself"):
        shapes.one_way("a", "a")


@pytest.mark.parametrize("count", range(3, 8))
def test_bridge_connects_the_halves_only_through_the_middle(count):
    nodes = [f"n{number}" for number in range(count)]
    links = shapes.bridge(nodes, "n1")
    assert reachable_peers(nodes, links, "n1") == set(nodes)
    others = [node for node in nodes if node != "n1"]
    for half in shapes.halves(others):
        for node in half:
            assert reachable_peers(nodes, links, node) == {*half, "n1"}
    with pytest.raises(ValueError, match="three nodes"):
        shapes.bridge(nodes[:2], nodes[0])


@pytest.mark.parametrize("count", range(4, 12))
def test_ring_gives_every_node_a_different_majority(count):
    nodes = [f"n{number:02}" for number in range(count)]
    links = shapes.ring(nodes)
    views = [frozenset(reachable_peers(nodes, links, node)) for node in nodes]
    assert all(len(seen) == count // 2 + 1 and node in seen for node, seen in zip(nodes, views, strict=True))
    assert len(set(views)) == count


def test_ring_needs_four_nodes():
    with pytest.raises(ValueError, match="four nodes"):
        shapes.ring(FIVE[:3])


@pytest.mark.parametrize("count", [2, 3, 5, 16])
def test_random_groups_include_every_node_and_depend_on_the_seed(count):
    nodes = [f"n{number}" for number in range(count)]
    groups_by_seed = {seed: shapes.random_groups(nodes, seed) for seed in range(40)}
    assert groups_by_seed == {seed: shapes.random_groups(nodes, seed) for seed in range(40)}
    for parts in groups_by_seed.values():
        assert sorted(node for part in parts for node in part) == sorted(nodes)
        shapes.groups(parts)
    assert len(set(groups_by_seed.values())) > (1 if count > 2 else 0)
    assert {len(parts) for parts in groups_by_seed.values()} == set(range(2, count + 1)) or count == 16


def test_random_groups_need_two_nodes():
    with pytest.raises(ValueError, match="two nodes"):
        shapes.random_groups(["a"], 1)
