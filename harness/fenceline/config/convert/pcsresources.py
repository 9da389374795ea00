"""What pcs says of resources, of fencing devices and of alerts."""

from __future__ import annotations

from fenceline.config.convert import pcsremoval
from fenceline.config.formats.cib.agent_defaults import advised_timeout_s, advised_monitor_intervals
from fenceline.config.formats.cib.builder import add_element, add_agent, add_operation, add_pairs, split_pairs, set_pairs
from fenceline.config.convert.pcswork import Work
from fenceline.config.formats.xml_tree import Element


def create(work: Work, words: list[str]) -> None:
    """``NAME AGENT [parameters] [op ...] [meta ...] [clone|promotable ...]``."""
    work.need(words, 2, "a name and an agent")
    name, agent, *rest = words
    made = add_agent(work.built.section("resources"), "primitive", name, agent, work.line)
    outer, settings = "", []
    group, beside = "", []
    part: list[str] = []
    keyword = "params"
    queue = [*rest, ""]
    index = 0
    while index < len(queue):
        word = queue[index]
        following = queue[index + 1] if index + 1 < len(queue) else ""
        starts = word in ("op", "meta", "clone", "promotable", "master", "bundle", "") or word.startswith("--") or (
            word in ("group", "before", "after") and "=" not in following)
        if not starts:
            part.append(word)
        else:
            _part(work, made, keyword, part)
            if keyword in ("clone", "promotable", "master"):
                outer, settings = keyword, [one for one in part if one != "meta"]
            part, keyword = [], word
            if word in ("--group", "group"):
                group, index, keyword = following, index + 1, "params"
            elif word in ("--before", "--after", "before", "after"):
                beside, index, keyword = [f"--{word.lstrip('-')}", following], index + 1, "params"
            elif word in ("--clone", "--master"):
                keyword = word[2:]
            elif word == "--disabled":
                add_pairs(made, "meta_attributes", [("target-role", "Stopped")], work.line)
                keyword = "params"
            elif word.startswith("--"):
                keyword = "params"
        index += 1
    _usual_operations(work, made, "--no-default-ops" in words)
    if "--master" in words:  # pcs 0.9: what is meta is the master's then
        told = [pair for block in made.all("meta_attributes") for pair in block.children]
        settings += [f"{pair.get('name')}={pair.get('value')}" for pair in told]
        made.children = [one for one in made.children if one.tag != "meta_attributes"]
    if group:
        add_to_group(work, ["add", group, *beside, name])
    if outer:
        work.verb = outer
        clone(work, [name, *settings])


def _part(work: Work, made: Element, keyword: str, part: list[str]) -> None:
    """What stands after ``keyword`` of a resource: operations, meta attributes, parameters."""
    if keyword == "op":
        _operations(work, made, part)
    elif keyword in ("params", "meta"):
        set_pairs(made, "meta_attributes" if keyword == "meta" else "instance_attributes", split_pairs(part),
                  work.line)
    elif keyword == "bundle":
        work.note("a bundle")


def _operations(work: Work, made: Element, words: list[str]) -> None:
    """``monitor interval=10s start timeout=60s``: an operation begins where a word has no ``=``."""
    told: list[str] = []
    for word in (*words, ""):
        if "=" in word:
            told.append(word)
            continue
        if told and "=" not in told[0]:
            add_operation(made, told, work.line)
        told = [word]


def _usual_operations(work: Work, made: Element, only_monitor: bool) -> None:
    """Those of the agent's metadata whose names nobody gave, as pcs adds them."""
    kind, type_ = made.get("class"), made.get("type")
    agent = ":".join(part for part in (kind, made.get("provider"), type_) if part)
    there = {op.get("name") for block in made.all("operations") for op in block.all("op")}
    roles = advised_monitor_intervals(kind, type_)
    plain = () if only_monitor or kind == "stonith" else ("start", "stop", "promote", "demote") if (
        "Promoted" in roles) else ("start", "stop")
    wanted = [(name, "", 0.0) for name in plain]
    wanted += [("monitor", role, interval) for role, interval in roles.items()]
    for name, role, interval in wanted:
        if name not in there:
            time = f"{advised_timeout_s(agent, name) or 20:g}s" if work.with_times else ""
            block = next(made.all("operations"), None) or add_element(made, "operations", made.line)
            add_element(block, "op", made.line, name=name, interval=f"{interval:g}s", timeout=time, role=role)


def create_device(work: Work, words: list[str]) -> None:
    """``NAME AGENT [parameters]``: a fencing device."""
    work.need(words, 2, "a name and an agent")
    create(work, [words[0], f"stonith:{words[1].removeprefix('stonith:')}", *words[2:]])


def add_level(work: Work, words: list[str]) -> None:
    """``add LEVEL TARGET DEVICE...``: a node, ``regexp%PATTERN`` or ``attrib%NAME=VALUE``; devices may be joined by
    commas."""
    words = [word for word in words if not word.startswith("--")]
    if not words or words[0] in ("config", "verify"):
        return
    if words[0] != "add" or len(words) < 4:
        work.note("")
        return
    kind, sign, target = words[2].partition("%")
    name, _, value = target.partition("=")
    whom = {"regexp": {"target-pattern": target}, "attrib": {"target-attribute": name, "target-value": value}}.get(
        kind, {"target": target if sign else kind})
    add_element(work.built.section("fencing-topology"), "fencing-level", work.line, index=words[1], **whom,
        devices=",".join(words[3:]))


def create_alert(work: Work, words: list[str]) -> None:
    """``path=... [id=...] [options NAME=VALUE...] [meta NAME=VALUE...]``."""
    told = dict(split_pairs(word for word in words if word.split("=")[0] in ("path", "id", "description")))
    if "path" not in told:
        work.note("it has no path")
        return
    alerts = work.built.section("alerts")
    made = add_element(alerts, "alert", work.line, id=told.get("id", f"alert-{len(alerts.children) + 1}"),
               path=told["path"])
    part = ""
    for word in words:
        if word in ("options", "meta"):
            part = {"options": "instance_attributes", "meta": "meta_attributes"}[word]
        elif part and "=" in word:
            add_pairs(made, part, split_pairs([word]), work.line)


def add_recipient(work: Work, words: list[str]) -> None:
    """``add ALERT value=...``."""
    told = dict(split_pairs(word for word in words if "=" in word))
    alert = next((one for one in work.built.section("alerts").all("alert") if one.get("id") in words[1:2]), None)
    if words[:1] != ["add"] or alert is None or "value" not in told:
        work.note("")
        return
    add_element(alert, "recipient", work.line, id=told.get("id", f"{alert.get('id')}-to-{len(alert.children) + 1}"),
        value=told["value"])


def add_to_group(work: Work, words: list[str]) -> None:
    """``add GROUP [--before|--after MEMBER] RESOURCE...``."""
    if words[:1] in (["remove"], ["delete"]):
        pcsremoval.ungroup(work, words[1:])
        return
    mark = next((index for index, word in enumerate(words[:-1]) if word in ("--before", "--after")), None)
    how, beside = words[mark:mark + 2] if mark is not None else ("", "")
    words = [word for index, word in enumerate(words) if not word.startswith("--") and index - 1 != mark]
    if words[:1] != ["add"] or len(words) < 3:
        work.note("")
        return
    name, members = words[1], words[2:]
    group = work.built.find(name)
    if group is None:
        if work.built.wrap(members, "group", name, work.line) is None:
            work.not_created("one of them")
        return
    resources = work.built.section("resources")
    place = next((index + (how == "--after") for index, one in enumerate(group.children)
                  if one.get("id") == beside), len(group.children))
    for member in members:
        part = next((one for one in resources.children if one.get("id") == member), None)
        if part is None:
            work.not_created(member)
        else:
            resources.children = [one for one in resources.children if one is not part]
            group.children.insert(place, part)
            place += 1


def clone(work: Work, words: list[str]) -> None:
    """``[promotable] RESOURCE [ID] [settings]``; pcs 0.9's master names its clone first."""
    names = [word for word in words if "=" not in word and word != "meta" and not word.startswith("--")]
    work.need(names, 1, "a resource")
    promotable = work.verb in ("promotable", "master")
    suffix = "master" if work.verb == "master" else "clone"
    resource, name = names[0], f"{names[0]}-{suffix}"
    if len(names) > 1:  # pcs 0.9's master names its own first
        resource, name = (names[1], names[0]) if work.verb == "master" else (names[0], names[1])
    made = work.built.wrap([resource], "master" if promotable else "clone", name, work.line)
    if made is None:
        work.not_created(resource)
        return
    add_pairs(made, "meta_attributes", split_pairs(word for word in words if "=" in word), work.line)


def set_meta(work: Work, words: list[str]) -> None:
    """``RESOURCE NAME=VALUE...``."""
    if words and (found := work.found(words[0])):
        set_pairs(found, "meta_attributes", split_pairs(word for word in words[1:] if "=" in word), work.line)


def update(work: Work, words: list[str]) -> None:
    """``RESOURCE [parameters] [op ...] [meta ...]``."""
    if not words or not (found := work.found(words[0])):
        return
    keyword, part = "params", []
    for word in (*words[1:], "op"):
        if word in ("op", "meta"):
            if keyword == "op":
                _without(work, found, {name for name in part if "=" not in name})
            _part(work, found, keyword, part)
            keyword, part = word, []
        elif not word.startswith("--"):
            part.append(word)


def set_operations(work: Work, words: list[str]) -> None:
    """``defaults NAME=VALUE...`` or ``add RESOURCE OPERATION...``."""
    if words[:1] == ["defaults"]:
        add_pairs(work.built.section("op_defaults"), "meta_attributes",
                  split_pairs(word for word in words if "=" in word), work.line)
    elif words[:1] == ["add"] and len(words) > 2 and (found := work.found(words[1])):
        _operations(work, found, words[2:])
    elif words[:1] in (["remove"], ["delete"]) and len(words) > 2 and (found := work.found(words[1])):
        _without(work, found, {words[2]}, dict(split_pairs(words[3:])))
    else:
        work.note("")


def _without(work: Work, resource: Element, names: set[str], told: dict[str, str] | None = None) -> None:
    """Removes the operations called one of ``names``, those that have all that is ``told``."""
    for block in resource.all("operations"):
        block.children = [op for op in block.children if op.get("name") not in names or any(
            op.get(word) != value for word, value in (told or {}).items())]


def set_defaults(work: Work, words: list[str]) -> None:
    """``[update] NAME=VALUE...`` of all resources, or ``set create [options] meta NAME=VALUE... [rule ...]``."""
    if "rule" in words:
        work.note("it is by a rule")
        return
    words = words[words.index("meta"):] if "meta" in words else words
    set_pairs(work.built.section("rsc_defaults"), "meta_attributes",
              split_pairs(word for word in words if "=" in word), work.line)


def set_state(work: Work, words: list[str]) -> None:
    """``disable`` or ``unmanage`` of resources."""
    told = ("target-role", "Stopped") if work.verb == "disable" else ("is-managed", "false")
    for word in words:
        if not word.startswith("--") and (found := work.found(word)):
            add_pairs(found, "meta_attributes", [told], work.line)
            for op in found.walk() if "--monitor" in words else ():
                if op.tag == "op" and op.get("name") == "monitor":
                    op.attributes["enabled"] = "false"
