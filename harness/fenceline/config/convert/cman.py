"""The members, votes and times of a cluster.conf, as Corosync has them: of cman's own services, or below a Pacemaker
that ran on cman, as in RHEL 6."""

from __future__ import annotations

from fenceline.config.formats.blocks import Directive
from fenceline.config.convert.cmanwords import say_cman, votes_of
from fenceline.config.convert.draft import Draft
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element, parse_xml
from fenceline.core.errors import FencelineError


def below_pacemaker(draft: Draft, source: Source) -> Directive:
    """What a corosync.conf would say, of a cluster.conf that stands beside a CIB.

    Raises:
        FencelineError: it has services of its own, so that it is another cluster's.
    """
    root = parse_xml(source)
    if has_services(root):
        raise FencelineError(f"{source.name} has services of its own: it and the configuration of Pacemaker are of two "
                             "clusters")
    draft.note(source.name, "cman below Pacemaker: here it is Corosync, with the same members, votes and times")
    say_cman(draft, source, root)
    for one in (one for block in root.all("fencedevices") for one in block.all("fencedevice")):
        if one.get("agent") != "fence_pcmk":  # which hands over to Pacemaker's own
            draft.note(source.at(one.line), f"fencedevice {one.get('name')} ({one.get('agent')}): not expressed: "
                                            "Pacemaker's own devices fence")
    return membership(root)


def has_services(root: Element) -> bool:
    """Whether rgmanager runs something of it."""
    return any(one.tag in ("service", "vm") for block in root.all("rm") for one in block.children)


def membership(root: Element) -> Directive:
    """What a corosync.conf would say of the cluster.conf ``root``."""
    members = {one.get("name"): one for block in root.all("clusternodes") for one in block.all("clusternode")}
    cman, totem = (root.first(tag) or Element(tag, {}, root.line) for tag in ("cman", "totem"))
    disk = root.first("quorumd")

    def said(line: int, **words: str) -> list[Directive]:
        return [Directive((name, value), line) for name, value in words.items() if value]
    # cman adds nothing to the token for more nodes
    timing = said(totem.line, version="2", cluster_name=root.get("name"), token=totem.get("token", "10000"),
                  token_coefficient="0", consensus=totem.get("consensus"))
    quorum = said(cman.line, provider="corosync_votequorum")
    if disk is not None:
        net = Directive(("net",), disk.line, said(disk.line, host="quorum-disk", algorithm=(
            "lms" if votes_of(root) > 1 else "ffsplit")))
        quorum.append(Directive(("device",), disk.line, [*said(disk.line, model="net"), net]))
    elif cman.get("two_node") == "1":
        # a node that boots alone goes on when it has fenced the other
        quorum += said(cman.line, two_node="1", wait_for_all="0")
    else:
        quorum += said(cman.line, expected_votes=cman.get("expected_votes"))
    nodes = []
    for name, one in members.items():
        others = {f"ring{number}_addr": other.get("name") for number, other in enumerate(one.all("altname"), 1)}
        nodes.append(Directive(("node",), one.line, said(one.line, name=name, nodeid=one.get("nodeid"), ring0_addr=name,
                                                         quorum_votes=one.get("votes"), **others)))
    return Directive((), 1, [Directive(("totem",), totem.line, timing), Directive(("quorum",), cman.line, quorum),
                             Directive(("nodelist",), root.line, nodes)])
