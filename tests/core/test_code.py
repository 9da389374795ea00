"""Which code this is."""

from __future__ import annotations

from fenceline.core import code_hash


def test_what_a_run_leaves_in_a_checkout_is_not_its_code(tmp_path, monkeypatch):
    """Seen: `fenceline replay` refused every run but the last one."""
    monkeypatch.setattr(code_hash, "shipped", lambda part: tmp_path / part)
    (tmp_path / "reports/runs/one").mkdir(parents=True)
    before = code_hash.code_key()
    (tmp_path / "reports/runs/one/topology.yaml").write_text("name: web")
    assert code_hash.code_key() == before
    (tmp_path / "reports/html.py").write_text("")
    assert code_hash.code_key() != before
