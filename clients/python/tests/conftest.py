"""The tests' deliberate violations leave no reports behind."""

from pathlib import Path

import pytest


@pytest.fixture(autouse=True)
def out(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("TESTIMONY_OUT", str(tmp_path / "out"))
    return tmp_path / "out"
