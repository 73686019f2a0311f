"""Checks what `assert_no_data_loss` reads from `holdfast audit`, with a script in its place."""

import json
import sys
from typing import Any

import pytest

from holdfast_kafka import Cluster, HoldfastError


def audit(monkeypatch: pytest.MonkeyPatch, exit_code: int, document: dict[str, Any]) -> None:
    script = f"print({json.dumps(document)!r}); raise SystemExit({exit_code})"
    command = [sys.executable, "-c", script]
    monkeypatch.setattr("holdfast_kafka._cluster.engine_command", lambda *_: command)
    Cluster("", "").assert_no_data_loss()


def test_a_pass_prints_the_fields_of_the_report(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    assumptions = [{"statement": "Assumed: fsync"}]
    audit(monkeypatch, 0, {"summary": "", "allowed": ["a:b", "c"], "assumptions": assumptions})
    assert capsys.readouterr().out.splitlines() == [
        "holdfast: Allowed, and not tested: a:b, c.",
        'holdfast: Assumed: fsync: try profile="kafka".',
    ]


@pytest.mark.parametrize("exit_code", [3, 4])
def test_any_other_verdict_raises_the_summary(
    monkeypatch: pytest.MonkeyPatch, exit_code: int
) -> None:
    with pytest.raises(AssertionError, match=r"^The summary$"):
        audit(monkeypatch, exit_code, {"summary": "The summary"})


def test_a_usage_error_has_the_message_of_the_engine(monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(HoldfastError, match=r"No such topic$"):
        audit(monkeypatch, 2, {"error": {"code": "INVALID_ARGUMENT", "message": "No such topic"}})
