# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios in which the path limits what the client sends: the window and the pace."""
from __future__ import annotations

from fields import PARTIAL, attempt_of, fragment_of, partial_details
from frames import Frame
from registry import scenario
from stage import ANN, BOB, EVE, Stage


def flight_of(stage: Stage, first: Frame, since: int) -> tuple[list[Frame], Frame]:
    """The later fragments from this place in the history until a timeout, and the copy of the first
    fragment that the timeout causes. So the window is full, however slow the client is."""
    stage.forget()
    copy = stage.expect("a timeout", lambda frame: frame.ids == first.ids and attempt_of(frame) > 1)
    return [frame for frame in stage.history[since:]
            if frame.ids == first.ids and fragment_of(frame)[0]], copy


@scenario
def window_shrinks_after_heavy_loss_but_not_below_4(stage: Stage) -> None:
    first = stage.post(ANN, 1_000_000)
    arrived, since = {0}, 0
    sizes: list[int] = []
    for _ in range(16):  # of each flight only the last fragment arrives
        flight, copy = flight_of(stage, first, since)
        indexes = [fragment_of(frame)[0] for frame in flight]
        sizes.append(len(set(indexes)))
        arrived.update(indexes[-1:])
        since = len(stage.history)
        stage.report(copy, PARTIAL, partial_details(fragment_of(first)[1], arrived))
    assert sizes[1] <= 26, f"the window has not shrunk to 0.7: {sizes}"
    assert 4 <= max(sizes[-4:]) <= 8, f"the window does not end at 4: {sizes}"


@scenario
def frames_are_paced_at_a_long_round_trip(stage: Stage) -> None:
    for to in ANN, BOB, EVE:  # if the suite is very late, timeouts leave a small window
        measured = stage.post(to, 2_000)  # its second fragment is not repeated, so it is a sample
        stage.pause(0.2)
        stage.accept(measured, to)
        flight, _ = flight_of(stage, stage.post(to, 100_000), 0)
        if len(flight) >= 24:
            took = stage.time_of(flight[-1]) - stage.time_of(flight[0])
            assert took > 0.03, f"{len(flight)} frames in {took:.4f} s, at a round trip of 0.2 s"
            return
    raise AssertionError("the window is small, though nothing was lost")
