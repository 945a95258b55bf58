"""The fixture `rashomon_test`. pytest loads it when the wheel is installed."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sysconfig
from itertools import count
from pathlib import Path
from typing import Any, Callable

import pytest


@pytest.fixture
def rashomon_test(tmp_path: Path) -> Callable[..., dict[str, Any]]:
    """Runs `rashomon test SYSTEM`, and returns its verdict.json. The test fails unless the verdict is `expect`.

    SYSTEM may also be a file that `rashomon keep` has written.
    Options are keyword arguments: `rashomon_test("kv.toml", time_limit="10s", set={"bug": "stale-reads"}, expect="invalid")`.
    """
    numbers = count(1)

    def run(system: str | os.PathLike[str], *, expect: str = "valid", **options: Any) -> dict[str, Any]:
        __tracebackhide__ = True
        out = tmp_path / f"rashomon-{next(numbers)}"
        # The environment of pytest need not be activated.
        program = shutil.which("rashomon", path=sysconfig.get_path("scripts")) or "rashomon"
        command = [program, "test", os.fspath(system), f"--out={out}", *_arguments(options)]
        finished = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
        verdict = {0: "valid", 1: "invalid", 2: "unknown"}.get(finished.returncode, "an error")
        if verdict != expect:
            pytest.fail(f"expected {expect}, but got {verdict}:\n{finished.stdout}", pytrace=False)
        file = out / "latest" / "verdict.json"
        return dict(json.loads(file.read_text(encoding="utf-8"))) if file.exists() else {"verdict": verdict}

    return run


def _arguments(options: dict[str, Any]) -> list[str]:
    arguments = []
    for name, value in options.items():
        option = "--" + name.replace("_", "-")
        if isinstance(value, dict):
            arguments += [f"{option}={key}={item}" for key, item in value.items()]
        elif isinstance(value, bool):
            arguments += [option] if value else []
        else:
            arguments.append(f"{option}={','.join(value) if isinstance(value, list) else value}")
    return arguments
