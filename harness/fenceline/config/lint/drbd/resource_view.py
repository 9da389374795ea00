"""The resources of the DRBD configuration, with the settings that they inherit."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from fenceline.config.formats.blocks import Directive
from fenceline.config.source.source_config import BlockFile, SourceConfig


@dataclass(frozen=True, slots=True)
class DrbdResource:
    """A ``resource`` section of the DRBD configuration, with the ``common`` sections that it inherits."""

    file: BlockFile
    block: Directive
    common: tuple[tuple[BlockFile, Directive], ...]

    @property
    def is_stacked(self) -> bool:
        """Whether the resource is stacked on another one, to replicate to a third site."""
        return any(True for _ in self.block.all("stacked-on-top-of"))

    def all(self, sections: tuple[str, ...], *names: str) -> list[tuple[BlockFile, Directive]]:
        """Return the directives ``names`` in ``sections``, inherited ones first, so the last one takes effect.

        The section name "" stands for the resource section itself.
        """
        own_blocks = [self.block]
        if len(list(self.block.all("on", "floating"))) <= 2:  # two hosts have only one connection
            own_blocks += self.block.all("connection", "connection-mesh")
        directives = []
        for file, block in (*self.common, *((self.file, own_block) for own_block in own_blocks)):
            for section in (
                subsection
                for section_name in sections
                for subsection in (block.all(section_name) if section_name else [block])
            ):
                directives += [(file, directive) for directive in section.all(*names)]
        return directives

    def value(self, sections: tuple[str, ...], *names: str) -> str:
        """Return the effective value of ``names`` in ``sections``, or ""."""
        directives = self.all(sections, *names)
        return directives[-1][1].value if directives else ""


def drbd_resources(config: SourceConfig) -> Iterator[DrbdResource]:
    """Yield all resources of the DRBD configuration."""
    for file in config.drbd:
        common = tuple(
            (other, block)
            for other in config.drbd
            if None in (file.node, other.node) or other.node == file.node
            for block in other.root.all("common")
        )
        for block in file.root.all("resource"):
            if len(block.words) > 1 and block.body is not None:
                yield DrbdResource(file, block, common)
