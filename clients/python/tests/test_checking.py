"""What `check` returns, keeps and refuses."""

from __future__ import annotations

import os
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from testimony_client import CheckError, Recorder, Violation, check


def queue_with(endings: list[str], dequeued: int | None) -> Recorder:
    history = Recorder("queue")
    for number, ending in enumerate(endings, start=1):
        with suppress(TimeoutError), history.call("enqueue", value=number) as operation:
            if ending == "ok":
                operation.ok()
            elif ending == "fail":
                operation.fail("full")
            elif ending == "timeout":
                raise TimeoutError
    with history.call("dequeue") as operation:
        operation.ok(dequeued)
    return history


@pytest.mark.parametrize(
    ("endings", "dequeued"),
    [(["forgotten"], None), (["forgotten"] * 3, 2), (["fail", "timeout"], None)],
)
def test_without_a_completed_update_nothing_was_tested(
    endings: list[str], dequeued: int | None
) -> None:
    with pytest.raises(CheckError, match="no update completed") as raised:
        check(queue_with(endings, dequeued))
    assert raised.value.history
    with pytest.raises(CheckError, match="no update completed"):
        check(raised.value.history)


@pytest.mark.parametrize(
    ("endings", "dequeued"), [(["fail"], None), (["forgotten"], 1), (["timeout"] * 3, 2)]
)
def test_a_test_about_updates_that_did_not_complete_passes(
    endings: list[str], dequeued: int | None
) -> None:
    assert check(queue_with(endings, dequeued)).completed == 1


@pytest.mark.parametrize("options", [[], ["--follow"], ["--json", "-d", "mine"], ["-dmine"]])
def test_a_pass_returns_its_counts_and_keeps_nothing(
    options: list[str], out: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(out.parent)
    passed = check(queue_with(["ok", "fail", "timeout", "timeout", "timeout"], 1), *options)
    assert (passed.completed, passed.failed, passed.unknown, passed.report) == (2, 1, 3, None)
    assert not list(out.iterdir())


def test_a_failure_names_the_history_and_the_report_that_it_keeps(tmp_path: Path) -> None:
    history = queue_with(["ok", "ok"], 2)
    for options in ([], [f"--html={tmp_path}/mine.html"]):
        with pytest.raises(Violation) as raised:
            check(history, *options)
        saved, report = raised.value.history, raised.value.report
        assert saved and saved.read_text() == history.text()
        assert report and "<html" in report.read_text()
        assert str(raised.value).endswith(f"history: {saved}\nreport: {report}")
    assert report == tmp_path / "mine.html"


def test_the_fixture_keeps_the_report_of_a_pass_and_of_a_failure(tmp_path: Path) -> None:
    (tmp_path / "test_mine.py").write_text("""
import pytest
from testimony_client import Recorder

@pytest.mark.parametrize("total", [1, 2], ids=["../right", "wrong"])
def test_add(testimony_check, total):
    history = Recorder("counter")
    with history.call("add", value=1) as operation:
        operation.ok(total)
    assert testimony_check(history).completed == 1
""")
    ended = subprocess.run(
        [sys.executable, "-m", "pytest", "-ptestimony_client.pytest_plugin", "--junitxml=junit"],
        cwd=tmp_path,
        env={**os.environ, "TESTIMONY_OUT": "", "PYTHONPATH": str(Path(__file__).parents[1])},
        capture_output=True,
        text=True,
        check=False,
    )
    assert "1 failed, 1 passed" in ended.stdout
    reports = list(tmp_path.glob("testimony-reports/test_add*/*/report.html"))
    assert [str(report) in (tmp_path / "junit").read_text() for report in reports] == [True, True]
