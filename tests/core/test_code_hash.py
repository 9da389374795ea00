"""The hash of Fenceline's code."""

from __future__ import annotations

from fenceline.core import code_hash


def test_run_output_does_not_change_the_code_hash(tmp_path, monkeypatch):
    """Otherwise `fenceline runs replay` would refuse every run but the last."""
    monkeypatch.setattr(code_hash, "shipped", lambda part: tmp_path / part)
    (tmp_path / "reports/runs/one").mkdir(parents=True)
    before = code_hash.code_key()
    (tmp_path / "reports/runs/one/topology.yaml").write_text("name: web")
    assert code_hash.code_key() == before
    (tmp_path / "steps").mkdir()
    (tmp_path / "steps/new.py").write_text("")
    assert code_hash.code_key() != before
