"""The pcs commands for resources, fence devices and alerts."""

from __future__ import annotations

from fenceline.config.formats.cib.agent_defaults import advised_monitor_intervals, advised_timeout_s
from fenceline.config.formats.cib.builder import (
    add_agent,
    add_element,
    add_operation,
    add_pairs,
    set_pairs,
    split_pairs,
)
from fenceline.config.formats.pcs import removal
from fenceline.config.formats.pcs.state import PcsState
from fenceline.config.formats.xml_tree import Element


def create(state: PcsState, words: list[str]) -> None:
    """Handle ``NAME AGENT [parameters] [op ...] [meta ...] [clone|promotable ...]``."""
    state.require(words, 2, "a name and an agent")
    name, agent, *rest = words
    primitive = add_agent(state.builder.section("resources"), "primitive", name, agent, state.line)
    clone_kind, settings = "", []
    group, position = "", []
    arguments: list[str] = []
    keyword = "params"
    queue = [*rest, ""]
    index = 0
    while index < len(queue):
        word = queue[index]
        following = queue[index + 1] if index + 1 < len(queue) else ""
        starts_clause = (
            word in ("op", "meta", "clone", "promotable", "master", "bundle", "")
            or word.startswith("--")
            or (word in ("group", "before", "after") and "=" not in following)
        )
        if not starts_clause:
            arguments.append(word)
        else:
            _apply_clause(state, primitive, keyword, arguments)
            if keyword in ("clone", "promotable", "master"):
                clone_kind, settings = keyword, [item for item in arguments if item != "meta"]
            arguments, keyword = [], word
            if word in ("--group", "group"):
                group, index, keyword = following, index + 1, "params"
            elif word in ("--before", "--after", "before", "after"):
                position, index, keyword = [f"--{word.lstrip('-')}", following], index + 1, "params"
            elif word in ("--clone", "--master"):
                keyword = word[2:]
            elif word == "--disabled":
                add_pairs(primitive, "meta_attributes", [("target-role", "Stopped")], state.line)
                keyword = "params"
            elif word.startswith("--"):
                keyword = "params"
        index += 1
    _add_default_operations(state, primitive, "--no-default-ops" in words)
    if "--master" in words:  # in pcs 0.9, the meta attributes then belong to the master
        meta_pairs = [pair for block in primitive.all("meta_attributes") for pair in block.children]
        settings += [f"{pair.get('name')}={pair.get('value')}" for pair in meta_pairs]
        primitive.children = [item for item in primitive.children if item.tag != "meta_attributes"]
    if group:
        add_to_group(state, ["add", group, *position, name])
    if clone_kind:
        state.verb = clone_kind
        clone(state, [name, *settings])


def _apply_clause(state: PcsState, primitive: Element, keyword: str, arguments: list[str]) -> None:
    """Apply the ``arguments`` after ``keyword`` to a resource, as operations, meta attributes or parameters."""
    if keyword == "op":
        _add_operations(state, primitive, arguments)
    elif keyword in ("params", "meta"):
        set_pairs(
            primitive,
            "meta_attributes" if keyword == "meta" else "instance_attributes",
            split_pairs(arguments),
            state.line,
        )
    elif keyword == "bundle":
        state.note_unsupported("a bundle")


def _add_operations(state: PcsState, primitive: Element, words: list[str]) -> None:
    """Add operations such as ``monitor interval=10s start timeout=60s``. Each word without ``=`` starts one."""
    operation: list[str] = []
    for word in (*words, ""):
        if "=" in word:
            operation.append(word)
            continue
        if operation and "=" not in operation[0]:
            add_operation(primitive, operation, state.line)
        operation = [word]


def _add_default_operations(state: PcsState, primitive: Element, only_monitor: bool) -> None:
    """Add the operations from the agent's metadata that the command did not name, as pcs does."""
    agent_class, agent_type = primitive.get("class"), primitive.get("type")
    agent = ":".join(field for field in (agent_class, primitive.get("provider"), agent_type) if field)
    given = {op.get("name") for block in primitive.all("operations") for op in block.all("op")}
    roles = advised_monitor_intervals(agent_class, agent_type)
    one_shot: tuple[str, ...] = ()
    if not only_monitor and agent_class != "stonith":
        one_shot = ("start", "stop", "promote", "demote") if "Promoted" in roles else ("start", "stop")
    wanted = [(name, "", 0.0) for name in one_shot]
    wanted += [("monitor", role, interval) for role, interval in roles.items()]
    for name, role, interval in wanted:
        if name not in given:
            timeout = f"{advised_timeout_s(agent, name) or 20:g}s" if state.with_timeouts else ""
            block = next(primitive.all("operations"), None) or add_element(primitive, "operations", primitive.line)
            add_element(block, "op", primitive.line, name=name, interval=f"{interval:g}s", timeout=timeout, role=role)


def create_device(state: PcsState, words: list[str]) -> None:
    """Handle ``NAME AGENT [parameters]`` for a fence device."""
    state.require(words, 2, "a name and an agent")
    create(state, [words[0], f"stonith:{words[1].removeprefix('stonith:')}", *words[2:]])


def add_level(state: PcsState, words: list[str]) -> None:
    """Handle ``add LEVEL TARGET DEVICE...``.

    The target is a node, ``regexp%PATTERN`` or ``attrib%NAME=VALUE``. Devices may be separated by commas.
    """
    words = [word for word in words if not word.startswith("--")]
    if not words or words[0] in ("config", "verify"):
        return
    if words[0] != "add" or len(words) < 4:
        state.note_unsupported("")
        return
    kind, sign, target = words[2].partition("%")
    name, _, value = target.partition("=")
    selector = {"regexp": {"target-pattern": target}, "attrib": {"target-attribute": name, "target-value": value}}.get(
        kind, {"target": target if sign else kind}
    )
    add_element(
        state.builder.section("fencing-topology"),
        "fencing-level",
        state.line,
        index=words[1],
        **selector,
        devices=",".join(words[3:]),
    )


def create_alert(state: PcsState, words: list[str]) -> None:
    """Handle ``path=... [id=...] [options NAME=VALUE...] [meta NAME=VALUE...]``."""
    options = dict(split_pairs(word for word in words if word.split("=")[0] in ("path", "id", "description")))
    if "path" not in options:
        state.note_unsupported("it has no path")
        return
    alerts = state.builder.section("alerts")
    alert = add_element(
        alerts, "alert", state.line, id=options.get("id", f"alert-{len(alerts.children) + 1}"), path=options["path"]
    )
    set_tag = ""
    for word in words:
        if word in ("options", "meta"):
            set_tag = {"options": "instance_attributes", "meta": "meta_attributes"}[word]
        elif set_tag and "=" in word:
            add_pairs(alert, set_tag, split_pairs([word]), state.line)


def add_recipient(state: PcsState, words: list[str]) -> None:
    """Handle ``add ALERT value=...``."""
    options = dict(split_pairs(word for word in words if "=" in word))
    alert = next(
        (candidate for candidate in state.builder.section("alerts").all("alert") if candidate.get("id") in words[1:2]),
        None,
    )
    if words[:1] != ["add"] or alert is None or "value" not in options:
        state.note_unsupported("")
        return
    add_element(
        alert,
        "recipient",
        state.line,
        id=options.get("id", f"{alert.get('id')}-to-{len(alert.children) + 1}"),
        value=options["value"],
    )


def add_to_group(state: PcsState, words: list[str]) -> None:
    """Handle ``add GROUP [--before|--after MEMBER] RESOURCE...``."""
    if words[:1] in (["remove"], ["delete"]):
        removal.ungroup(state, words[1:])
        return
    mark = next((index for index, word in enumerate(words[:-1]) if word in ("--before", "--after")), None)
    placement, neighbour = words[mark : mark + 2] if mark is not None else ("", "")
    words = [word for index, word in enumerate(words) if not word.startswith("--") and index - 1 != mark]
    if words[:1] != ["add"] or len(words) < 3:
        state.note_unsupported("")
        return
    name, members = words[1], words[2:]
    group = state.builder.find(name)
    if group is None:
        if state.builder.wrap(members, "group", name, state.line) is None:
            state.note_missing_resource("one of them")
        return
    resources = state.builder.section("resources")
    position = next(
        (
            index + (placement == "--after")
            for index, child in enumerate(group.children)
            if child.get("id") == neighbour
        ),
        len(group.children),
    )
    for member in members:
        resource = next((child for child in resources.children if child.get("id") == member), None)
        if resource is None:
            state.note_missing_resource(member)
        else:
            resources.children = [child for child in resources.children if child is not resource]
            group.children.insert(position, resource)
            position += 1


def clone(state: PcsState, words: list[str]) -> None:
    """Handle ``RESOURCE [ID] [settings]`` for ``clone``, ``promotable`` and ``master``."""
    names = [word for word in words if "=" not in word and word != "meta" and not word.startswith("--")]
    state.require(names, 1, "a resource")
    promotable = state.verb in ("promotable", "master")
    suffix = "master" if state.verb == "master" else "clone"
    resource, name = names[0], f"{names[0]}-{suffix}"
    if len(names) > 1:  # pcs 0.9's `master` takes the clone's id first
        resource, name = (names[1], names[0]) if state.verb == "master" else (names[0], names[1])
    wrapper = state.builder.wrap([resource], "master" if promotable else "clone", name, state.line)
    if wrapper is None:
        state.note_missing_resource(resource)
        return
    add_pairs(wrapper, "meta_attributes", split_pairs(word for word in words if "=" in word), state.line)


def set_meta(state: PcsState, words: list[str]) -> None:
    """Handle ``RESOURCE NAME=VALUE...``."""
    if words and (resource := state.find_resource(words[0])):
        set_pairs(resource, "meta_attributes", split_pairs(word for word in words[1:] if "=" in word), state.line)


def update(state: PcsState, words: list[str]) -> None:
    """Handle ``RESOURCE [parameters] [op ...] [meta ...]``."""
    if not words or not (resource := state.find_resource(words[0])):
        return
    keyword = "params"
    arguments: list[str] = []
    for word in (*words[1:], "op"):
        if word in ("op", "meta"):
            if keyword == "op":
                _remove_operations(state, resource, {name for name in arguments if "=" not in name})
            _apply_clause(state, resource, keyword, arguments)
            keyword, arguments = word, []
        elif not word.startswith("--"):
            arguments.append(word)


def set_operations(state: PcsState, words: list[str]) -> None:
    """Handle ``defaults NAME=VALUE...``, or ``add|remove RESOURCE OPERATION...``."""
    if words[:1] == ["defaults"]:
        add_pairs(
            state.builder.section("op_defaults"),
            "meta_attributes",
            split_pairs(word for word in words if "=" in word),
            state.line,
        )
    elif words[:1] == ["add"] and len(words) > 2 and (resource := state.find_resource(words[1])):
        _add_operations(state, resource, words[2:])
    elif words[:1] in (["remove"], ["delete"]) and len(words) > 2 and (resource := state.find_resource(words[1])):
        _remove_operations(state, resource, {words[2]}, dict(split_pairs(words[3:])))
    else:
        state.note_unsupported("")


def _remove_operations(
    state: PcsState, resource: Element, names: set[str], attributes: dict[str, str] | None = None
) -> None:
    """Remove the operations that have one of ``names`` and all of ``attributes``."""
    for block in resource.all("operations"):
        block.children = [
            op
            for op in block.children
            if op.get("name") not in names or any(op.get(word) != value for word, value in (attributes or {}).items())
        ]


def set_defaults(state: PcsState, words: list[str]) -> None:
    """Handle ``[update] NAME=VALUE...`` or ``set create [options] meta NAME=VALUE... [rule ...]``."""
    if "rule" in words:
        state.note_unsupported("it depends on a rule")
        return
    words = words[words.index("meta") :] if "meta" in words else words
    set_pairs(
        state.builder.section("rsc_defaults"),
        "meta_attributes",
        split_pairs(word for word in words if "=" in word),
        state.line,
    )


def set_state(state: PcsState, words: list[str]) -> None:
    """Handle ``disable`` or ``unmanage`` for resources."""
    setting = ("target-role", "Stopped") if state.verb == "disable" else ("is-managed", "false")
    for word in words:
        if not word.startswith("--") and (resource := state.find_resource(word)):
            add_pairs(resource, "meta_attributes", [setting], state.line)
            if "--monitor" in words:
                for op in resource.walk():
                    if op.tag == "op" and op.get("name") == "monitor":
                        op.attributes["enabled"] = "false"
