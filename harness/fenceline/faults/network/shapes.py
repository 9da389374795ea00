"""Shapes of network partitions, as pure functions over node names.

A shape is either groups of nodes or the directed links that are lost, as (sender, receiver) pairs.
"""

from __future__ import annotations

import random
from collections.abc import Collection, Iterable, Sequence
from itertools import pairwise

Links = frozenset[tuple[str, str]]


def groups(node_groups: Sequence[Collection[str]]) -> Links:
    """Return the links that are lost if nodes can only reach their own group.

    Raises:
        ValueError: If there are fewer than two groups, a group is empty, or a node occurs twice.
    """
    if len(node_groups) < 2 or not all(node_groups):
        raise ValueError("a partition needs two groups or more, each with a node")
    named = [node for group in node_groups for node in group]
    if len(set(named)) < len(named):
        raise ValueError(f"a node can't be in a partition twice: {', '.join(named)}")
    return frozenset(
        (sender, receiver)
        for i, senders in enumerate(node_groups)
        for j, receivers in enumerate(node_groups)
        if i != j
        for sender in senders
        for receiver in receivers
    )


def isolate(nodes: Iterable[str], node: str) -> tuple[tuple[str, ...], ...]:
    """Return two groups: ``node`` alone, and all other nodes."""
    return ((node,), tuple(name for name in nodes if name != node))


def halves(nodes: Sequence[str]) -> tuple[tuple[str, ...], ...]:
    """Return two groups: the first half of the nodes and the rest, which is larger if their number is odd."""
    middle = len(nodes) // 2
    return (tuple(nodes[:middle]), tuple(nodes[middle:]))


def random_groups(nodes: Sequence[str], seed: int) -> tuple[tuple[str, ...], ...]:
    """Return two or more random groups, determined by ``seed``.

    Raises:
        ValueError: If there are fewer than two nodes.
    """
    if len(nodes) < 2:
        raise ValueError("a partition needs two nodes or more")
    rng = random.Random(seed)
    shuffled = rng.sample(list(nodes), len(nodes))
    cuts = sorted(rng.sample(range(1, len(nodes)), rng.randint(1, len(nodes) - 1)))
    return tuple(tuple(sorted(shuffled[first:last])) for first, last in pairwise([0, *cuts, len(nodes)]))


def one_way(sender: str, receiver: str) -> Links:
    """Return the single link from ``sender`` to ``receiver``.

    Raises:
        ValueError: If both are the same node.
    """
    if sender == receiver:
        raise ValueError(f"{sender} does not send to itself")
    return frozenset({(sender, receiver)})


def bridge(nodes: Sequence[str], middle: str) -> Links:
    """Return the links between two halves that cannot reach each other, while ``middle`` reaches both.

    Raises:
        ValueError: If there are fewer than three nodes, or ``middle`` is none of them.
    """
    others = [name for name in nodes if name != middle]
    if len(others) < 2 or middle not in nodes:
        raise ValueError("a bridge needs three nodes or more, one of which is its middle")
    return groups(halves(others))


def ring(nodes: Sequence[str]) -> Links:
    """Return the links that are lost if each node receives only from a majority made of its neighbours in a ring.

    No two nodes see the same majority.

    Raises:
        ValueError: If there are fewer than four nodes. With three, every node is a neighbour.
    """
    count = len(nodes)
    if count < 4:
        raise ValueError("a ring of majorities needs four nodes or more")
    # The majority includes the node itself, and extends as evenly as possible to both sides.
    neighbour_count = count // 2
    right, left = (neighbour_count + 1) // 2, neighbour_count // 2
    neighbours = [{(i + step) % count for step in range(-left, right + 1)} for i in range(count)]
    # Node i receives only from its neighbours.
    return frozenset((nodes[j], nodes[i]) for i in range(count) for j in range(count) if j not in neighbours[i])
