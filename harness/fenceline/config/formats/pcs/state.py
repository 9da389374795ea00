"""The state that pcs commands change: a CIB and a corosync.conf under construction."""

from __future__ import annotations

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.builder import CibBuilder
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.source import JoinedSource, Source
from fenceline.config.formats.xml_tree import Element
from fenceline.core.errors import FencelineError


class PcsState:
    """The state of one pcs script.

    The current command is at ``line``. ``command`` holds its first words, and ``verb`` its subcommand, such as
    "create".
    """

    def __init__(self, notes: NoteCollector, source: Source, with_timeouts: bool) -> None:
        self._notes, self._source = notes, source
        self.builder = CibBuilder()
        #: The equivalent corosync.conf, or None until the script sets up a cluster.
        self.setup: Directive | None = None
        #: Whether the default operations that pcs adds get timeouts.
        self.with_timeouts = with_timeouts
        self.line = 0
        self.command = self.verb = ""

    def note_here(self, text: str) -> None:
        """Add a note at the current line."""
        self._notes.note(self._source.at(self.line), text)

    def note_unsupported(self, reason: str) -> None:
        """Note that the current command is left out of the result ("not expressed"), with an optional ``reason``."""
        self.note_here(f"pcs {self.command}: not expressed{f': {reason}' if reason else ''}")

    def note_missing_resource(self, name: str) -> None:
        """Note that the current command refers to a resource that no earlier command created."""
        order = (
            " (files are read in the order in which they are given)" if isinstance(self._source, JoinedSource) else ""
        )
        self.note_unsupported(f"{name} is not a resource that was created earlier{order}")

    def error(self, problem: str) -> FencelineError:
        """Return an error for the current command."""
        return FencelineError(f"{self._source.at(self.line)}: pcs: {problem}")

    def require(self, words: list[str], minimum: int, expected: str) -> None:
        """Raise FencelineError, naming the ``expected`` arguments, if there are fewer than ``minimum`` words."""
        if len(words) < minimum:
            raise self.error(f"{self.command}: it needs {expected}")

    def section(self, name: str) -> Directive:
        """Return the section ``name`` of the corosync.conf, creating it if necessary."""
        self.setup = self.setup or Directive((), self.line, [])
        section = next(self.setup.all(name), None)
        if section is None:
            section = Directive((name,), self.line, [])
            self.setup.children.append(section)
        return section

    def set_option(self, block: Directive, name: str, value: str) -> None:
        """Set ``name`` to ``value`` in ``block``, replacing any earlier value. Only ``interface`` may repeat."""
        block.body = [directive for directive in block.body or () if directive.name != name or name == "interface"]
        block.body.append(Directive((name, value), self.line))

    def find_resource(self, name: str) -> Element | None:
        """Return the resource ``name``, or None (with a note) if no earlier command created it."""
        resource = self.builder.find(name)
        if resource is None:
            self.note_missing_resource(name)
        return resource
