"""Shows each feature file that pytest could not collect as a broken result. allure-pytest would leave it out."""

from __future__ import annotations

import json
import logging
import os
from collections.abc import Callable, Generator
from pathlib import Path

import pytest
from allure_commons.model2 import Status
from allure_commons.utils import md5, uuid4

from fenceline.core.build import build_facts
from fenceline.core.masking import mask
from fenceline.core.paths import replace_file
from fenceline.report.allure_files import NOT_COLLECTED, read_results, with_status

LOGGER = logging.getLogger("fenceline.allure")


class CollectionResults:
    """The pytest plugin. It needs --alluredir. ``concerns`` selects the collectors that it handles.

    Every xdist worker collects every file. All workers of a build write a file's result under the same name.
    A result stays until a session collects its file, or finds that the file is gone.
    """

    def __init__(self, config: pytest.Config, concerns: Callable[[pytest.Collector], bool]) -> None:
        self.folder = config.invocation_params.dir / config.getoption("--alluredir")
        self.root = config.rootpath
        self.concerns = concerns
        results = read_results(self.folder, NOT_COLLECTED)
        self.earlier = {path: str(result.get("fullName")) for path, result in results.items()}

    @pytest.hookimpl(wrapper=True)
    def pytest_make_collect_report(
        self, collector: pytest.Collector
    ) -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
        """Replace the result of the collector's file. This never changes the outcome."""
        report = yield
        if self.concerns(collector):
            name = os.path.relpath(collector.path, self.root)
            try:
                self._delete_outdated(name, keep=self._write(name, report.longreprtext) if report.failed else None)
            except OSError:
                LOGGER.warning("the Allure result of %s is not up to date", name, exc_info=True)
        return report

    def _write(self, name: str, error: str) -> Path:
        identity = md5("not collected", name)
        result = {
            "uuid": uuid4(),
            "name": f"{name}\N{EM SPACE}could not be collected",
            "fullName": name,
            "historyId": identity,
            "testCaseId": identity,
            "statusDetails": {"message": "\n".join(map(mask, error.splitlines()))},
            "labels": [],
        }
        path = self.folder / f"{md5(identity, build_facts()['build'])}{NOT_COLLECTED}"
        return replace_file(path, json.dumps(with_status(result, Status.BROKEN)))

    def _delete_outdated(self, collected: str, keep: Path | None) -> None:
        for path, name in list(self.earlier.items()):
            if path != keep and (name == collected or not os.path.lexists(self.root / name)):
                path.unlink(missing_ok=True)
                del self.earlier[path]
