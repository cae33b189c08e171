"""The fixture `testimony_check`. pytest loads this module wherever the package is installed."""

from __future__ import annotations

import os
import re
from collections.abc import Callable
from pathlib import Path

import pytest

from .checking import CheckError, Passed, Violation, check
from .recorder import Recorder


@pytest.fixture
def testimony_check(request: pytest.FixtureRequest) -> Callable[..., Passed]:
    """Like `check`, and keeps the history and the report of a pass too.

    They go into a folder named after the test, in `$TESTIMONY_OUT` or in `testimony-reports`. The
    test's property `testimony_report`, which `--junitxml` records, names the report.
    """
    out = os.environ.get("TESTIMONY_OUT") or request.config.rootpath / "testimony-reports"
    folder = Path(out).absolute() / re.sub(r"[^\w-]+", "_", request.node.name, flags=re.ASCII)[:100]

    def note(report: Path | None) -> None:
        if report is not None:
            request.node.user_properties.append(("testimony_report", str(report)))

    def check_and_keep(history: Recorder | str | os.PathLike[str], *options: str) -> Passed:
        __tracebackhide__ = True
        try:
            passed = check(history, *options, keep=folder)
        except (Violation, CheckError) as failure:
            note(failure.report)
            raise
        note(passed.report)
        return passed

    return check_and_keep
