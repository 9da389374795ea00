"""The ``provision`` section of a topology."""

from pathlib import Path

from fenceline.model.strict import Strict


class Provision(Strict):
    """PLACEHOLDER for issue 66, section 3."""

    @property
    def folder(self) -> Path:
        """The cache folder."""
        raise NotImplementedError
