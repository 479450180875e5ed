# SPDX-License-Identifier: BSD-3-Clause
"""`tools/bench forward --traffic requests` runs the program itself, here with tiny numbers."""
import json
import pathlib
import shutil
import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow

SCRIPT = pathlib.Path(__file__).resolve().parents[2] / "tools/benchmark/bench_forward.py"
TINY = ("--agents", "2000", "--capabilities", "10", "--replay-frames", "2048", "--repeat", "1",
        "--seconds", "0.05")


def forward(build, *words):
    return subprocess.run([sys.executable, SCRIPT, "--build", build, *TINY, *words],
                          capture_output=True, text=True, timeout=240, check=False)


def test_the_program_forwards_the_capture_beside_another_build_and_testpmd(build):
    """The benchmark itself fails if a router drops a frame or refuses a heartbeat."""
    done = forward(build, "--traffic", "requests", "--json", "--earlier", build,
                   "--heartbeat-agents", "1024")
    assert done.returncode == 0, done.stderr
    report = json.loads(done.stdout)
    assert {"router", "replay_posthaste", "replay_earlier"} <= set(report["rows"])
    assert 0 <= report["rows"]["replay_posthaste"]["fast_path"] <= 1
    assert report["ratios"]["rate_to_earlier"]["value"] > 0
    assert report["ratios"]["heartbeat_time_to_earlier"]["goal_is"] == "at most"
    assert ("replay_rate_to_io" in report["ratios"]) == bool(shutil.which("dpdk-testpmd"))
    assert any("runs with shed = no" in note for note in report["notes"])


def test_the_replay_can_be_left_out(build):
    done = forward(build, "--traffic", "requests", "--no-replay", "--testpmd", "off")
    assert done.returncode == 0, done.stderr
    assert "whole router" in done.stdout and "capture" not in done.stdout


def test_an_earlier_release_needs_the_replay(build):
    done = forward(build, "--earlier")
    assert done.returncode == 2
    assert "--earlier needs --traffic requests" in done.stderr
