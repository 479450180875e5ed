# SPDX-License-Identifier: BSD-3-Clause
"""Fixed seeds of tools/simulate, and the command itself."""
import os
import re
import statistics
import subprocess
from functools import partial

import pytest

from history.faults import KINDS, Kind, of_site
from lab.laboratory import ROOT
from lab.site_faults import Faults
from sim.sites.defects import DEFECTS, plant
from sim.sites.failover_limits import LIMITS, limit_of
from sim.sites.faults import kinds_for
from sim.sites.run import run, shortest
from sim.sites.scenario import Scenario

PARTS = 6


def simulate(build, *arguments, **variables):
    return subprocess.run([ROOT / "tools/simulate", "--build", build, *arguments], text=True,
                          capture_output=True, check=False, env=os.environ | variables)


@pytest.mark.parametrize("part", range(PARTS))
@pytest.mark.sampled
def test_the_rules_hold_after_each_fault(build, part):
    faults = [*kinds_for(Scenario())][part::PARTS]
    result = run(build, part, faults, scenario=Scenario())
    result.check()
    assert result.faults == faults


@pytest.mark.parametrize("seed", range(1, 9))
@pytest.mark.slow
def test_the_rules_hold_for_a_seed(build, seed):
    run(build, seed, seconds=200).check()


@pytest.mark.slow
def test_the_rules_hold_for_hundreds_of_agents(build):
    result = run(build, 1, ["kill r1"], scenario=Scenario(agents=300))
    result.check()
    assert len(result.record.processes) == 300


@pytest.mark.parametrize("routers", [1, 2, 7])
@pytest.mark.sampled
def test_the_rules_hold_for_other_cluster_sizes(build, routers):
    result = run(build, 1, ["kill r1", "power cut of all machines"],
                 scenario=Scenario(agents=14, routers=routers, distance=0.05))
    result.check()
    assert len({check.router for check in result.record.health}) == routers


def test_seeds_vary_the_cluster_size():
    assert {Scenario.of(seed).routers for seed in range(100)} == {*range(1, 8)}


def test_a_starved_router_delays_requests(build):
    result = run(build, 1, ["none", "r1 is starved"], scenario=Scenario(agents=8, routers=1))
    result.check()
    healthy, starved = (statistics.median(
        call.span.seconds for call in result.record.calls.values()
        if call.kind == "request" and played.begin < call.begin < played.repaired)
        for played in result.record.rounds)
    assert healthy < 0.005 < starved


@pytest.mark.slow
def test_a_seed_decides_each_byte(build, tmp_path):
    def output(seed, folder):
        done = simulate(build, "--seed", seed, "--seconds", "60", "--keep", tmp_path / folder,
                        PYTHONHASHSEED=str(len(folder)))
        assert done.returncode == 0, done.stdout + done.stderr
        assert re.fullmatch("[0-9a-f]{64}", digest := done.stdout.splitlines()[-1])
        return digest, *((tmp_path / folder / name).read_bytes()
                         for name in ("history.txt", "frames.pcap"))
    first = output("3", "first")
    assert first == output("3", "the second")
    assert not {*first} & {*output("4", "other")}


def test_a_failure_is_shortened_and_has_a_timeline(build, monkeypatch):
    monkeypatch.setitem(KINDS, "untold", Kind("untold", of_site(Faults.kill, 1, 2, 3), seconds=1))
    play = partial(run, build, 1, scenario=Scenario(agents=8))
    short = shortest(play(["reload", "untold + 5% loss", "stop r2"]), play)
    assert short.faults == ["untold"]
    with pytest.raises(AssertionError, match=r"(?s)seed 1, round 1: untold.*\+\d+\.\d{3} .*"
                                             "again: tools/simulate --seed 1 --fault untold"):
        short.check()


def test_the_manual_states_the_failover_limits():
    page = (ROOT / "tools/docs/performance.md").read_text()
    stated = re.findall(r"(\d+(?:\.\d+)?)[^\d|<]*<!-- limit: (\S+) -->", page)
    assert {(name, float(seconds)) for seconds, name in stated} == \
        {(name, limit.seconds) for name, limit in LIMITS.items()}


def test_the_failover_limits_apply_to_their_faults(build, monkeypatch):
    assert {limit_of(name) for name in KINDS} == {*LIMITS.values()}
    play = partial(run, build, 1, ["pause r2"], scenario=Scenario(agents=8))
    assert re.search(r"a working way exists, s \| [12]\.\d", play().goals_table())
    monkeypatch.setitem(LIMITS, "pause", LIMITS["pause"]._replace(seconds=0.5))
    with pytest.raises(AssertionError, match="the goal is 0.5 s"):
        play().check()


@pytest.mark.slow
def test_a_search_sums_its_seeds(build):
    done = simulate(build, "--hours", "0.005", "--fault", "pause r1", "--jobs", "1")
    assert done.returncode == 0 and "| pause r1 |" in done.stdout, done.stdout + done.stderr
    assert re.search(r"^seeds 1 to \d+: .* 0 seeds violate a rule$", done.stdout, re.M)


@pytest.mark.parametrize("arguments, text", [
    (("--fault", "kill r9"), "--list"), (("--seconds", "1e9"), "--hours"),
    (("--seed", "-1"), "--seed must be"), (("--build", "nowhere"), "nowhere")])
def test_a_run_that_cannot_begin_does_not_pass(build, arguments, text):
    done = simulate(build, *arguments)
    assert done.returncode == 2 and text in done.stderr.splitlines()[-1]


def test_each_planted_defect_still_has_its_place():
    for number, defect in enumerate(DEFECTS):
        assert f"DEFECT_{number}" in plant(number, (ROOT / defect.file).read_text())
