# SPDX-License-Identifier: BSD-3-Clause
"""The help of the Python commands needs neither tools/bootstrap nor a build."""
import os
import shutil

import pytest

from lab.laboratory import ROOT
from lab.namespaces import run

COMMANDS = [path.stem.removeprefix("bench_").replace("_", "-")
            for path in sorted(ROOT.glob("tools/benchmark/bench_*.py"))]


@pytest.mark.slow
@pytest.mark.parametrize("command", COMMANDS)
def test_help_builds_nothing(command, tmp_path):
    """The copy has no build scripts beside it, so it fails if it calls one."""
    tools = tmp_path / "tools"
    tools.mkdir()
    (tools / "benchmark").symlink_to(ROOT / "tools/benchmark")
    done = run("bash", shutil.copy(ROOT / "tools/bench", tools), command, "--help",
               env={**os.environ, "POSTHASTE_LIBRARY": str(tmp_path / "missing")})
    assert done.stdout.startswith(f"usage: tools/bench {command} ")


def test_the_symlink_to_forward_names_the_program_that_has_more_options(tmp_path):
    done = run(ROOT / "tools/bench_forward.py", "--help", cwd=tmp_path)
    assert "--no-replay" in done.stdout and "tools/build_release" in done.stdout
