"""A short run of the fuzzer for ``adopt``."""

import pytest

from tests.config.fuzz import examples, failures

pytestmark = pytest.mark.integration


def test_corrupted_configuration_gives_a_project_or_an_error_message(monkeypatch):
    monkeypatch.setattr("fenceline.config.source.source_config.find_tools", lambda: None)  # the real pcs takes seconds
    for index, files in enumerate(examples()):
        assert list(failures(files, 2, index)) == []
