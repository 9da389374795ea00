"""What a command of pcs works on: the CIB and the corosync.conf in the making, and its own place in the script."""

from __future__ import annotations

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.builder import CibBuilder
from fenceline.config.convert.draft import Draft
from fenceline.config.formats.source import JoinedSource, Source
from fenceline.config.formats.xml_tree import Element
from fenceline.core.errors import FencelineError


class Work:
    """One script's. The present command stands in ``line``, begins with ``said``, and its second word is ``verb``."""

    def __init__(self, draft: Draft, source: Source, with_times: bool) -> None:
        self._draft, self._source = draft, source
        self.built = CibBuilder()
        #: What a corosync.conf would say; None as long as no cluster is set up.
        self.setup: Directive | None = None
        #: Whether operations that pcs adds by itself have their timeouts.
        self.with_times = with_times
        self.line = 0
        self.said = self.verb = ""

    def tell(self, text: str) -> None:
        """A note with the present place."""
        self._draft.note(self._source.at(self.line), text)

    def note(self, why: str) -> None:
        """Says that the present command is not expressed, and why."""
        self.tell(f"pcs {self.said}: not expressed{f': {why}' if why else ''}")

    def not_created(self, who: str) -> None:
        """Likewise, as no command before has made the resource ``who``."""
        order = " (files are read in the order in which they are given)" if isinstance(self._source, JoinedSource) else ""
        self.note(f"{who} is no resource that was created before{order}")

    def bad(self, what: str) -> FencelineError:
        """What is raised for the present command."""
        return FencelineError(f"{self._source.at(self.line)}: pcs: {what}")

    def need(self, words: list[str], least: int, what: str) -> None:
        """Raises FencelineError where there are not ``least`` of ``words``, which are ``what``."""
        if len(words) < least:
            raise self.bad(f"{self.said}: it needs {what}")

    def section(self, name: str) -> Directive:
        """A section of what a corosync.conf would say."""
        self.setup = self.setup or Directive((), self.line, [])
        found = next(self.setup.all(name), None)
        if found is None:
            found = Directive((name,), self.line, [])
            self.setup.body.append(found)
        return found

    def say(self, block: Directive, name: str, value: str) -> None:
        """``name value`` in ``block``, in the place of what it said before."""
        block.body = [one for one in block.body or () if one.name != name or name == "interface"]
        block.body.append(Directive((name, value), self.line))

    def found(self, name: str) -> Element | None:
        """The resource ``name``; None, and a note, where no command before has made it."""
        found = self.built.find(name)
        if found is None:
            self.not_created(name)
        return found
