"""adoption.md: the diagnostics, the failover budget, the assumptions, and what became of every input line."""

from __future__ import annotations

from fenceline.config.adopt.adopted_project import PRIVATE_REPORTS, Project
from fenceline.config.adopt.dispositions import DispositionKind
from fenceline.config.lint.diagnostic import ranked_groups
from fenceline.config.lint.output import totals_text
from fenceline.model.topology import Service

HEADINGS: dict[DispositionKind, str] = {
    "kept": "Kept",
    "translated": "Translated",
    "stood in": "Replaced",
    "ignored": "Ignored",
    "left out": "Left out",
}


def adoption_page(project: Project) -> str:
    """Return the text of adoption.md."""
    sections = (_introduction, _diagnostics, _budget, _expected_behaviour, _dispositions, _questions, _annotated_input)
    return "\n".join(line for section in sections for line in section(project))


def _introduction(project: Project) -> list[str]:
    topology, config = project.topology, project.config
    return [
        f"# Adoption of {topology.name}",
        "",
        f"From {', '.join(f'`{file.name}`' for file in config.files)}: "
        f"{len(topology.cluster_nodes)} nodes ({', '.join(topology.cluster_nodes)}), "
        f"{topology.stack.kind}, {len(topology.services)} observed service{'s' * (len(topology.services) != 1)} "
        f"({', '.join(topology.services)}).",
        "",
        "The input files are in `config/`, unchanged. The machines run the files in `adopted/`, which differ from them "
        "only as listed below.",
        "",
        "Editing `config/` does not change what runs. To test a fix, correct your files and run `fenceline adopt "
        "FILES... --into NEW`. Then repeat your edits of `features/` and `topologies/` in the new folder.",
        "",
        *(["Not tested:", "", *(f"- {text}" for text in topology.not_tested), ""] if topology.not_tested else []),
    ]


def _diagnostics(project: Project) -> list[str]:
    config = project.config
    lines = [f"## Diagnostics: {totals_text(project.diagnostics)}", ""]
    for group in ranked_groups(project.diagnostics):
        first = group[0]
        lines += [f"**{first.severity.capitalize()}: {first.rule}**", ""]
        for diagnostic in group:
            lines.append(f"- {', '.join(f'`{location}`' for location in diagnostic.locations)}: {diagnostic.message}.")
            lines += [f"  Change: `{change.pcs}` or `{change.crm}`" for change in diagnostic.changes]
        # "Shown by" names the scenario that demonstrates the problem on a running cluster.
        lines += ["", f"Shown by: {first.shown_by}. Reference: {first.reference}.", ""]
    if config.read_by:
        lines += [f"`{config.require_cib.source.name}` was read by {config.read_by}.", ""]
    if project.tool_messages:
        lines += [
            "## Messages from the cluster's own tools",
            "",
            *(f"- `{location}`: {message}." for location, message in project.tool_messages),
            "",
        ]
    return lines


def _budget(project: Project) -> list[str]:
    return [
        "## Failover budget",
        "",
        "| | Seconds | From |",
        "|---|--:|---|",
        *(f"| {' | '.join(row)} |" for row in project.budget.rows()),
        "",
        "A budget that is derived from the configuration shows only that the cluster works as configured. To test your "
        "own requirement, use `fenceline adopt --budget`.",
        "",
    ]


def _expected_behaviour(project: Project) -> list[str]:
    """Describe what the judge will require, as derived from the configuration."""
    topology = project.topology
    quorum, fencing = topology.stack.quorum, topology.fencing
    details = (
        f", {fencing.action}, {fencing.timeout:g} s" if fencing.method != "none" else ": lost nodes are not fenced"
    )
    return [
        "## Expected behaviour",
        "",
        *(f"- {name}: {_describe_service(service)}" for name, service in topology.services.items()),
        "- quorum: none: VRRP has no quorum"
        if topology.stack.kind == "keepalived"
        else f"- quorum: {quorum.policy}; without quorum: {quorum.without_quorum}",
        f"- fencing: {fencing.method}{details}",
        "",
    ]


def _describe_service(service: Service) -> str:
    owned = ", ".join(
        f"address {part.address}" if part.kind == "vip" else f"file system {part.mountpoint}"
        for part in service.group
        if part.kind in ("vip", "filesystem")
    )
    order = " then ".join(getattr(part, "agent", part.kind) for part in service.group)
    domain = service.domain
    if service.active == "all":
        facts = [f"{owned or 'an instance'} on every node", f"starts {order}"]
    else:
        nodes = f"{', '.join(domain.nodes) or 'any node'}{' only' if domain.restricted else ''}"
        failback = "fails back when its first node returns" if domain.failback else "does not fail back"
        facts = [
            f"{owned or 'one instance'} on one node at a time",
            f"starts {order}",
            f"{'prefers' if domain.ordered else 'runs on'} {nodes}, {failback}",
        ]
    facts.append(f"down for at most {service.failover_budget:g} s")
    relations = {"after": service.after, "with": service.colocated_with, "apart from": service.apart_from}
    facts += [f"{relation} {', '.join(others)}" for relation, others in relations.items() if others]
    return "; ".join(facts)


def _dispositions(project: Project) -> list[str]:
    lines = []
    for kind, heading in HEADINGS.items():
        if entries := project.dispositions.all(kind):
            lines += [f"## {heading}", "", *(f"- `{location}`: {text}" for location, text in entries), ""]
    return [*lines, "The test cluster uses its own passwords and keys. Do not publish `config/` or `adopted/`.", ""]


def _questions(project: Project) -> list[str]:
    questions = [f"- `{location}`: {question} Assumed: {assumed}." for location, question, assumed in project.questions]
    return ["## Questions", "", *(questions or ["None."]), ""]


def _annotated_input(project: Project) -> list[str]:
    headings: dict[str, str] = dict(HEADINGS.items())  # a line may also have the kind "comment"
    lines = ["## Line by line", ""]
    if not project.quotes_input:
        return [*lines, f"The input may have secrets, so only `{PRIVATE_REPORTS}/adoption.md` quotes it.", ""]
    for file in project.config.files:
        lines += [f"### {file.name}", "", "```text"]
        for number, text, kind, explanation in project.dispositions.lines(file):
            remark = "" if kind in ("kept", "comment") else f"  <- {explanation}"
            lines.append(f"{number:4}  {headings.get(kind, kind).lower():10}  {text.rstrip()}{remark}")
        lines += ["```", ""]
    return lines
