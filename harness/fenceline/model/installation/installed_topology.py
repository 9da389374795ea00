"""The view of a topology that its installer gets. A topology has its installer, so that cannot import it."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Protocol

from fenceline.model.guest import Guest
from fenceline.model.installation.provision import Provision
from fenceline.model.service import Service
from fenceline.model.stack import StackModel
from fenceline.model.topology_view import TopologyView
from fenceline.model.upgrade import Upgrade


class InstalledTopology(TopologyView, Protocol):
    """``fenceline.model.topology_fields`` documents the members."""

    @property
    def nodes(self) -> Mapping[str, Any]: ...
    @property
    def networks(self) -> Mapping[str, Any]: ...
    @property
    def services(self) -> Mapping[str, Service]: ...
    @property
    def stack(self) -> StackModel: ...
    @property
    def guest(self) -> Guest: ...
    @property
    def upgrade(self) -> Upgrade | None: ...
    @property
    def provision(self) -> Provision | None: ...
    @property
    def model_dump(self) -> Callable[..., dict[str, Any]]: ...
    def guest_of(self, node: str) -> Guest: ...
    def has_cloud_image(self, node: str) -> bool: ...
