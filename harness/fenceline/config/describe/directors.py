"""The directors (the nodes that run keepalived), with the names and addresses that their files give them."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import PurePosixPath

from fenceline.config.formats.blocks import Directive, parse_blocks
from fenceline.config.formats.keepalived.vrrp import ADDRESS_BLOCKS, VrrpInstance
from fenceline.config.formats.names import is_address
from fenceline.config.source.source_config import BlockFile, SourceConfig


@dataclass(frozen=True, slots=True)
class Director:
    """One node and its keepalived.conf. ``is_derived`` means that the input lacks this node's file."""

    name: str
    file: BlockFile
    is_derived: bool = False

    @property
    def instances(self) -> dict[str, VrrpInstance]:
        """Its VRRP instances, by name."""
        blocks = (block for block in self.file.root.all("vrrp_instance") if block.body is not None)
        return {block.value: VrrpInstance(self.file.root, block) for block in blocks}

    def counterpart(self, instance: VrrpInstance) -> VrrpInstance | None:
        """Return its instance with the name of another director's ``instance``, or else with its router id."""
        key = "virtual_router_id"
        same_id = (own for own in self.instances.values() if own.option(key) == instance.option(key))
        return self.instances.get(instance.block.value) or next(same_id, None)


def directors_of(config: SourceConfig) -> list[Director]:
    """Return the directors. If the input has only one, a backup with the same settings is added."""
    files = [file for file in config.keepalived if any(True for _ in file.root.all("vrrp_instance"))]
    stems = [re.sub(r"[._-]?(keepalived|conf)[._-]?", "", PurePosixPath(file.source.name).name) for file in files]
    names = [config.machine_name(file.node or stem, "") for file, stem in zip(files, stems, strict=True)]
    if len(set(names) - {"", "client"}) < max(2, len(names)) or any(name[0].isdigit() for name in names):
        names = [f"lb{number}" for number in range(1, max(2, len(files)) + 1)]
    directors = [Director(name, file) for name, file in zip(names, files, strict=False)]
    return directors if len(files) > 1 else [*directors, Director(names[1], _peer_file(directors[0]), True)]


def _peer_file(director: Director) -> BlockFile:
    """Return the file that the peer of ``director`` would have: another priority, and the addresses swapped."""
    lines = director.file.source.text.splitlines()

    def change(directive: Directive | None, old: str, new: str) -> None:
        if directive is not None:
            lines[directive.line - 1] = re.sub(rf"(?<![\w.]){old}(?![\w.])", new, lines[directive.line - 1], count=1)

    for instance in director.instances.values():
        block = instance.block
        change(block.last("state"), "MASTER", "BACKUP")
        change(block.last("priority"), r"\d+", str(max(1, instance.priority - 1)))
        source, peers = block.last("unicast_src_ip"), list(block.inside("unicast_peer"))
        peer = next((each for each in peers if source and each.name != source.value), None)
        if source and peer:
            change(source, re.escape(source.value), peer.name)
            change(peer, re.escape(peer.name), source.value)
    source_text = replace(director.file.source, text="".join(f"{line}\n" for line in lines))
    return BlockFile(source_text, parse_blocks(source_text, "#!", by_line=True))


def floating_addresses(instance: VrrpInstance) -> Iterator[tuple[str, str, Directive]]:
    """Yield (address, its interface, its line) for each floating address of ``instance``."""
    for line in instance.block.inside(*ADDRESS_BLOCKS):
        words = line.words
        interface = words[words.index("dev") + 1] if "dev" in words[:-1] else instance.option("interface")
        if is_address(address := line.name.partition("/")[0]):
            yield address, interface, line


def unicast_addresses(instances: Sequence[VrrpInstance | None]) -> list[str]:
    """Return the address from which each director's instance sends its adverts, or "" if the files do not say."""
    sources = [instance.option("unicast_src_ip") if instance else "" for instance in instances]
    peers = [
        [line.name for line in instance.block.inside("unicast_peer")] if instance else [] for instance in instances
    ]
    unassigned = [peer for peer in dict.fromkeys(peer for listed in peers for peer in listed) if peer not in sources]
    for index, listed in enumerate(peers):
        if not sources[index] and unassigned:
            # A director usually does not list itself.
            sources[index] = next((peer for peer in unassigned if peer not in listed), unassigned[0])
            unassigned.remove(sources[index])
    return [source if re.fullmatch(r"[\d.]+", source) and is_address(source) else "" for source in sources]
