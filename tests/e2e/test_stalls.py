# SPDX-License-Identifier: BSD-3-Clause
"""Which failures tools/lab/stalls.py takes as undecided."""
import signal

import pytest

from lab import stalls
from lab.namespaces import wait_until


def test_the_meter_notes_a_stopped_router(lab):
    router = lab.router("r", [], lab.namespace("r"))
    router.process = lab.spawn(["tail", "-f", "/dev/null"], None)
    with stalls.StallMeter(lab) as meter:
        router.signal(signal.SIGSTOP)
        wait_until(lambda: "r was stopped" in meter.stalls, 20, "the stall is noted")
    router.kill()


@pytest.mark.filterwarnings("ignore:undecided")
@pytest.mark.parametrize("limit, runs", [(float("inf"), 1), (-1.0, stalls.TRIES)],
                         ids=["no-stall", "always-a-stall"])
def test_a_failure_is_repeated_only_after_a_stall_and_counts_in_the_end(
        lab, monkeypatch, limit, runs):
    monkeypatch.setattr(stalls, "STALL_SECONDS", limit)
    spaces = []

    @stalls.undecided_by_stalls
    def fail(emptied):
        spaces.append(emptied.namespace("same"))
        raise AssertionError("late")
    with pytest.raises(AssertionError, match="late"):
        fail(lab)
    assert len(spaces) == runs
