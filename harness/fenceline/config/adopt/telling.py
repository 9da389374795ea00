"""adoption.md: what was found, what was kept, stood in for and left out, what was assumed; line by line."""

from __future__ import annotations

from fenceline.config.adopt.adopted import Project
from fenceline.config.adopt.fate import Kind

_WORDS: tuple[tuple[Kind, str], ...] = (("kept", "Kept"), ("translated", "Translated"), ("stood in", "Stood in for"),
                                        ("left out", "Left out"))


def telling(project: Project) -> str:
    """The page."""
    topology, config = project.topology, project.original
    mistakes = [one for one in project.findings if not one.is_note]
    lines = [f"# {topology.name}, adopted", "",
             f"From {', '.join(f'`{one.name}`' for one in config.files)}: "
             f"{len(topology.cluster_nodes)} nodes ({', '.join(topology.cluster_nodes)}), "
             f"{topology.stack.kind}, {len(topology.services)} service{'s' * (len(topology.services) != 1)} that "
             f"clients or witnesses look at ({', '.join(topology.services)}).", "",
             "The originals are in `config/`, untouched. " + (
                 "What the machines run is in `adopted/`: the same, with what is said below in its place."
                 if config.cib is not None else
                 "The machines run a configuration that is made of the topology: it says what is promised."), "",
             f"## Findings: {len(mistakes)}", ""]
    if not mistakes:
        lines += ["None: nothing that can be seen in the text is a mistake.", ""]
    for number, one in enumerate(mistakes, 1):
        lines += [f"{number}. {', '.join(f'`{place}`' for place in one.locations)}: {one.message}.",
                  f"   ({one.rule}; {one.reference}.) Shown by: {one.shown_by}.", ""]
    remarks = [one for one in project.findings if one.is_note]
    if remarks:
        lines += ["Worth knowing:", ""] + [f"- `{one.location}`: {one.message}." for one in remarks] + [""]
    if config.read_by:
        lines += [f"`{config.cib.source.name}` was read by {config.read_by}.", ""]
    if project.refused:
        lines += ["## What the cluster's own tools say", ""] + [
            f"- `{place}`: {words}." for place, words in project.refused] + [""]
    lines += ["## The failover budget", "", project.budget.explanation() + ".", ""]
    lines += [f"- {part.label}: {part.seconds:g} s{f' (`{part.location}`)' if part.location else ''}"
              for part in project.budget.terms] + [""]
    lines += ["Another one: `failover_budget` in the topology, or `fenceline adopt --budget`.", ""]
    lines += _promised(project)
    for kind, title in _WORDS:
        told = project.fates.all(kind)
        if told:
            lines += [f"## {title}", ""] + [f"- `{place}`: {text}" for place, text in told] + [""]
    lines += ["Passwords and keys are used inside the fabric only, and are its own: none of the originals' is in any "
              "file but in `config/`.", "", "## Questions", ""]
    lines += [f"- `{place}`: {question} Assumed: {assumed}." for place, question, assumed in project.questions] or [
        "None."]
    lines += ["", "## Line by line", ""]
    for file in config.files:
        lines += [f"### {file.name}", "", "```text"]
        lines += [f"{number:4}  {kind:10}  {text.rstrip()}{f'  <- {why}' if kind not in ('kept', 'comment') else ''}"
                  for number, text, kind, why in project.fates.lines(file)]
        lines += ["```", ""]
    return "\n".join(lines)


def _promised(project: Project) -> list[str]:
    """What the judge goes by, read from the configuration."""
    topology = project.topology
    lines = ["## What is promised", ""]
    for name, service in topology.services.items():
        parts = [f"{'its address ' + str(part.address) if part.kind == 'vip' else ''}"
                 f"{part.mountpoint + ' mounted once' if part.kind == 'filesystem' else ''}"
                 for part in service.group if part.kind in ("vip", "filesystem")]
        order = " then ".join(getattr(part, "agent", part.kind) for part in service.group)
        domain = service.domain
        back = "goes back when its first node returns" if domain.failback else "stays where it is when a node returns"
        where = ", ".join(domain.nodes) or "any node"
        bonds = [f"{word} {', '.join(told)}" for word, told in (
            ("after", service.after), ("with", service.colocated_with), ("apart from", service.apart_from)) if told]
        has = ", ".join(filter(None, parts))
        if service.active == "all":
            held = f"{has or 'an instance'} on every node; starts {order}"
        else:
            held = (f"{has or 'one instance'} with one owner; starts {order}; "
                    f"{'prefers' if domain.ordered else 'runs on'} {where}{' only' if domain.restricted else ''}, "
                    f"{back}")
        lines.append(f"- {name}: {held}; away for {service.failover_budget:g} s at most"
                     f"{'; ' + '; '.join(bonds) if bonds else ''}")
    quorum = topology.stack.quorum
    lines += [f"- quorum: {quorum.policy}; without it: {quorum.without_quorum}",
              f"- fencing: {topology.fencing.method}" + (
                  f", {topology.fencing.action}, {topology.fencing.timeout:g} s" if topology.fencing.method != "none"
                  else ": nobody is made safe"), ""]
    return lines
