"""Rules for cman's two_node mode and its quorum disk."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_PARTITION, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig

_DEFAULT_TOKEN_MS = 10_000


@rule("cman-two-node", "cman(5), two_node", SHOWN_BY_POWER_LOSS)
def cman_two_node(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """cman's two_node is missing from a two-node cluster, or is set where it does not belong."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    members = [element for element in root.walk() if element.tag == "clusternode"]
    cman = next(root.all("cman"), None)
    is_two_node = cman is not None and cman.get("two_node") == "1"
    has_quorum_disk = any(element.tag == "quorumd" for element in root.walk())
    if len(members) == 2 and not is_two_node and not has_quorum_disk:
        yield diagnostic_at(
            source.at((cman or root).line),
            message=(
                'the cluster has two nodes, but neither two_node="1" nor a quorum disk: when one node is lost, the '
                "other has no quorum"
            ),
        )
    elif cman and is_two_node and (len(members) > 2 or has_quorum_disk):
        conflict = f"{len(members)} nodes" if len(members) > 2 else "a quorum disk"
        yield diagnostic_at(
            source.at(cman.line), message=f"two_node is set with {conflict}: any single node has quorum"
        )
    elif cman and is_two_node and cman.get("expected_votes", "1") != "1":
        yield diagnostic_at(
            source.at(cman.line),
            message=(
                f"two_node is set with expected_votes={cman.get('expected_votes')}: cman requires 1 and does not start"
            ),
        )


@rule("quorum-disk-slower-than-token", "qdisk(5), Quorum Disk Timings", SHOWN_BY_PARTITION)
def check_token_timeout(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The token timeout is shorter than the time that the quorum disk needs to decide."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    totem = next(root.all("totem"), None)
    token = totem.get("token") if totem else ""
    token_s = (int(token) if token.isdecimal() else _DEFAULT_TOKEN_MS) / 1000
    for quorumd in root.all("quorumd"):
        timings = [
            quorumd.get(attribute, default)
            for attribute, default in (("interval", ""), ("tko", ""), ("master_wait", "2"), ("upgrade_wait", "2"))
        ]
        if not all(text.isdecimal() for text in timings):
            continue  # qdiskd derives missing timings from the token
        interval, tko, *waits = map(int, timings)
        needed_s = interval * (tko + sum(waits))
        if token_s <= needed_s:
            yield diagnostic_at(
                source.at(quorumd.line),
                source.at(totem.line if totem else quorumd.line),
                message=(
                    f"the quorum disk needs {interval} x ({tko} + {' + '.join(map(str, waits))}) = {needed_s} s to "
                    f"decide, but the token timeout is {token_s:g} s: cman loses the disk's vote when it is needed. "
                    "Make the token timeout twice that time"
                ),
            )
