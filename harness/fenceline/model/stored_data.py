"""Format versions of the documents that Fenceline writes for a user to keep.

A document is a mapping with its version under the key ``format``. Reading it runs one migration for each later
version, so that all other code sees only today's form::

    SCHEDULES = StoredFormat("schedule", (_from_1, _from_2), version_without_key=lambda document: 2)
    fields = SCHEDULES.upgraded(read_mapping(path, ...), str(path))
    text = yaml.safe_dump(SCHEDULES.stamped(fields))
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from copy import deepcopy
from dataclasses import dataclass
from typing import Any

from fenceline.core.errors import FencelineError

FORMAT_KEY = "format"
Document = dict[str, Any]


class FormatError(FencelineError, ValueError):
    """A stored document has a format that this Fenceline cannot read. The message names the file and the remedy."""

    status = 2


@dataclass(frozen=True)
class StoredFormat:
    """The versions of one kind of document.

    Attributes:
        name: What messages call the document, such as "schedule".
        migrations: The first converts version 1 to 2, the second 2 to 3, and so on. Each takes a document that it may
            change, and the ``context`` of ``upgraded``. It returns the converted document.
        version_without_key: Returns the version of a document that states none.
    """

    name: str
    migrations: Sequence[Callable[..., Document]]
    version_without_key: Callable[[Mapping[str, Any]], int]

    @property
    def version(self) -> int:
        """The version that is written today."""
        return len(self.migrations) + 1

    def stamped(self, document: Mapping[str, Any]) -> Document:
        """Return ``document`` with today's version as its first key."""
        return {FORMAT_KEY: self.version, **document}

    def version_of(self, document: Mapping[str, Any], origin: str) -> int:
        """Return the version of ``document``. ``origin`` names its file in errors.

        Raises:
            FormatError: If that is no version, or a newer one than today's.
        """
        version = document[FORMAT_KEY] if FORMAT_KEY in document else self.version_without_key(document)
        if type(version) is not int or version < 1:
            raise FormatError(f"{origin}: {FORMAT_KEY}: must be a whole number from 1 to {self.version}")
        if version > self.version:
            raise FormatError(
                f"{origin}: this {self.name} has format {version}, and this Fenceline reads formats up to "
                f"{self.version}: upgrade Fenceline"
            )
        return version

    def upgraded(self, document: Mapping[str, Any], origin: str, *context: Any) -> Document:
        """Return a copy of ``document`` in today's form, without the key ``format``.

        Raises:
            FormatError: See ``version_of``; also if the document lacks what its version has always had.
        """
        version = self.version_of(document, origin)
        fields = {key: value for key, value in document.items() if key != FORMAT_KEY}
        for migrate in self.migrations[version - 1 :]:
            try:
                fields = migrate(deepcopy(fields), *context)
            except FencelineError:
                raise
            except (LookupError, TypeError, ValueError, AttributeError, ArithmeticError) as error:
                raise FormatError(
                    f"{origin}: not a {self.name} of format {version} ({repr(error)[:200]}): restore the original file"
                ) from error
        return fields
