# SPDX-License-Identifier: BSD-3-Clause
"""Which failures tests/testkit/stalls.py excuses, and how it reports them."""
import os
import signal
import subprocess
import sys
import types
from xml.etree import ElementTree

import pytest

from lab.laboratory import ROOT
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS, Late
from testkit import stalls

pytestmark = pytest.mark.filterwarnings("ignore:undecided")
NEVER, ALWAYS = float("inf"), -1.0  # values of STALL_SECONDS
TESTS_WITH_STALLS = """
import pytest
from testkit import stalls
from lab.laboratory import Laboratory
from lab.timing import assert_in_time

stalls.STALL_SECONDS = -1.0

@pytest.fixture
def lab():
    with Laboratory(".") as made:
        yield made

@pytest.mark.parametrize("seconds", [[0], [2, 2, 0], [2, 2, 2, 2], [2, None]],
                         ids=["in_time", "in_time_at_last", "always_late", "wrong"])
@stalls.undecided_by_stalls
def test(lab, seconds):
    taken = seconds.pop(0)
    assert taken is not None
    assert_in_time(taken, 1, "the answer")

@stalls.undecided_by_stalls
def test_request(lab, request):
    assert request.node.get_closest_marker("timed")
"""


def stand_in_router(lab):
    router = lab.router("r", [])
    router.process = lab.spawn(["tail", "-f", "/dev/null"], None)
    return router


def fail(lab, error, prepare=lambda: None):
    """Runs a test that always raises the error. Returns its failure, tries and excuses."""
    request = types.SimpleNamespace(node=types.SimpleNamespace(user_properties=[]))
    tries = []

    @stalls.undecided_by_stalls
    def test(lab):
        tries.append(prepare())
        (lab.folder / "only in an emptied laboratory").mkdir()
        raise error
    with pytest.raises(Exception) as caught:
        test(lab=lab, request=request)
    return caught.value, len(tries), len(request.node.user_properties)


def test_the_meter_notes_a_stopped_router(lab):
    router = stand_in_router(lab)
    with stalls.StallMeter(lab) as meter:
        router.signal(signal.SIGSTOP)
        wait_until(lambda: "r was stopped" in meter.stalls, what="the stall is noted")
    router.kill()


@pytest.mark.parametrize("error, limit, tries", [
    (Late("late"), NEVER, 1), (Late("late"), ALWAYS, stalls.TRIES),
    (AssertionError("doubled"), ALWAYS, 1), (TimeoutError("never came"), ALWAYS, 1),
    (KeyError("port"), ALWAYS, 1)], ids=["no-stall", "late", "wrong", "hang", "exception"])
def test_only_lateness_after_a_stall_is_repeated_and_it_counts_in_the_end(
        lab, monkeypatch, error, limit, tries):
    monkeypatch.setattr(stalls, "STALL_SECONDS", limit)
    assert fail(lab, error) == (error, tries, tries - 1)


@pytest.mark.parametrize("unsettled, crashes, text", [
    (["r pool 0: 9 of 10 buffers available"], False, "9 of 10 buffers"),
    ([], False, f"r ended with status {-signal.SIGTERM}"),
    ([], True, f"r ended with status {-signal.SIGUSR1}")], ids=["accounts", "status", "crash"])
def test_a_late_try_is_not_repeated_if_a_router_went_wrong(
        lab, monkeypatch, unsettled, crashes, text):
    def prepare():
        router = stand_in_router(lab)
        router.settle = lambda: unsettled
        if crashes:
            router.signal(signal.SIGUSR1)
            router.wait()
    monkeypatch.setattr(stalls, "STALL_SECONDS", ALWAYS)
    error, tries, excuses = fail(lab, Late("late"), prepare)
    assert (type(error), tries, excuses) == (AssertionError, 1, 0)
    assert text in str(error)


@pytest.mark.parametrize("workers", [0, 1], ids=["alone", "xdist"])
def test_each_excuse_is_in_the_junit_file(tmp_path, workers):
    (tmp_path / "test_it.py").write_text(TESTS_WITH_STALLS)
    done = subprocess.run(
        [sys.executable, "-B", "-m", "pytest", "-p", "xdist.plugin", "-n", str(workers),
         "-m", "timed", "--junitxml=junit.xml"], cwd=tmp_path, capture_output=True, text=True,
        env={**os.environ, "PYTHONPATH": str(ROOT / "tools"), "PYTEST_ADDOPTS": "",
             "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}, timeout=HANG_SECONDS, check=False)
    junit = ElementTree.parse(tmp_path / "junit.xml")
    excuses = "properties/property[@name='excuse']"
    assert {case.get("name"): (case.find("failure") is None, len(case.findall(excuses)))
            for case in junit.iter("testcase")} == {
        "test[in_time]": (True, 0), "test[in_time_at_last]": (True, 2),
        "test[always_late]": (False, 3), "test[wrong]": (False, 1),
        "test_request": (True, 0)}, done.stdout
    assert not list(junit.iter("error")), done.stdout
    assert junit.find(f".//{excuses}").get("value").startswith(
        "the answer took 2.000 s, more than 1.000 s; the test waited")
