"""What test_allure_bridge.py shares with other tests."""

from __future__ import annotations

from typing import Any


def parameters(result: dict[str, Any]) -> dict[str, str]:
    return {parameter["name"]: parameter["value"] for parameter in result.get("parameters", [])}
