# SPDX-License-Identifier: BSD-3-Clause
"""`tools/bench forward --traffic requests` runs the program itself, here with tiny numbers."""
import json
import os
import shutil

import pytest

from benchmark.forward.findings import Ratio
from e2e.benchmarks.commands import command

forward = command("forward", "--agents", 2000, "--capabilities", 10, "--replay-frames", 2048,
                  "--repeat", 1, "--seconds", 0.05, "--counted-frames", 0)


@pytest.mark.bench
def test_the_program_forwards_the_capture_beside_another_build_and_testpmd(build):
    """The benchmark itself fails if a router drops a frame or refuses a heartbeat."""
    done = forward(build, "--traffic", "requests", "--json", "--earlier", build,
                   "--heartbeat-agents", "1024", "--ports", "pcap", "--l3fwd", "off")
    assert done.returncode == 0, done.stderr
    report = json.loads(done.stdout)
    assert {"router", "replay_posthaste", "replay_earlier"} <= set(report["rows"])
    assert 0 <= report["rows"]["replay_posthaste"]["fast_path"] <= 1
    assert report["ratios"]["rate_to_earlier"]["value"] > 0
    assert report["ratios"]["heartbeat_time_to_earlier"]["goal_is"] == "at most"
    assert ("replay_rate_to_io" in report["ratios"]) == bool(shutil.which("dpdk-testpmd"))
    assert report["ratios"]["rate_to_earlier"]["goal"] == 0.98


@pytest.mark.parametrize("port", ["memif", pytest.param("af_xdp", marks=pytest.mark.real_root)])
@pytest.mark.bench
def test_variants_and_real_ports_are_compared_with_a_reference(build, port):
    done = forward(build, "--traffic", "requests", "--json", "--reference", build, "--l3fwd", "off",
                   "--variants", "some_heartbeats", "--ports", port)
    assert done.returncode == 0, done.stderr
    report = json.loads(done.stdout)
    for note in report["notes"]:
        if "is skipped" in note:
            pytest.skip(note)
    ratios = report["ratios"]
    for row in ("router", "some_heartbeats", "zero_loss", port):
        assert ratios[f"{row}_to_reference"]["value"] > 0
        assert ratios[f"{row}_to_reference"]["goal_is"] == "at least"


@pytest.mark.skipif(not os.path.exists("/usr/share/dpdk/examples/l3fwd/main.c"),
                    reason="needs the sources of l3fwd (Debian: dpdk-doc)")
@pytest.mark.bench
def test_l3fwd_is_compiled_and_routes_every_flow(build):
    """The benchmark itself fails if l3fwd has no route for a frame."""
    done = forward(build, "--traffic", "requests", "--json", "--no-replay", "--testpmd", "off",
                   "--variants", "no_source_check,cold", "--nic-model", "off", "--sizes", "100",
                   "--checksums", "nic")
    assert done.returncode == 0, done.stderr
    report = json.loads(done.stdout)
    assert {"l3fwd_exact", "l3fwd_fib"} <= set(report["rows"]), report["notes"]
    assert report["ratios"]["rate_to_l3fwd_exact"]["goal"] == 1
    assert report["ratios"]["no_source_check_to_l3fwd"]["value"] > 0
    assert report["ratios"]["cold_to_l3fwd"]["goal"] == 0.97
    ns = {key: row["ns_per_frame"] for key, row in report["rows"].items()}
    assert "software_checksums" in ns
    assert report["ratios"]["size_100_to_l3fwd_exact"]["value"] == pytest.approx(
        ns["size_100_l3fwd_exact"] / ns["size_100"], abs=0.002)


def test_ratios_of_the_router_binary_have_a_confidence_interval():
    assert Ratio("", list(range(50, 0, -1))).interval() == [18, 33]
    assert Ratio("", [1] * 5).interval() == []


@pytest.mark.slow  # the smoke test of the benchmarks in .ci/run
def test_the_replay_can_be_left_out(build):
    done = forward(build, "--traffic", "requests", "--no-replay", "--testpmd", "off",
                   "--l3fwd", "off")
    assert done.returncode == 0, done.stderr
    assert "whole router" in done.stdout and "capture" not in done.stdout


@pytest.mark.bench
def test_an_unknown_reference_is_refused(build):
    done = forward(build, "--reference", "9.9.9")
    assert done.returncode == 1
    assert "--reference 9.9.9 is not a build folder, a release or a commit" in done.stderr


@pytest.mark.bench
def test_an_earlier_release_needs_the_replay(build):
    done = forward(build, "--earlier")
    assert done.returncode == 2
    assert "--earlier needs --traffic requests" in done.stderr
