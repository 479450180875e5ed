# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios with senders that do not set the flag extended."""
from __future__ import annotations

from extended_limits import fill_room
from extended_receiving import send_fragment
from fields import ACKNOWLEDGE, PARTIAL, REPORT
from frames import read_reports
from registry import extended
from stage import BASIC, Stage


@extended
def basic_sender_gets_no_report_from_a_receiver_without_room(stage: Stage) -> None:
    firsts = fill_room(stage)
    long = send_fragment(stage, stage.compose(b"", source=BASIC)._replace(flags=ACKNOWLEDGE),
                         0, 10_000)
    assert [stage.report_of(first).state for first in firsts] == [PARTIAL] * len(firsts)
    short = stage.send(stage.compose(b"nothing", source=BASIC)._replace(flags=ACKNOWLEDGE))
    frame = stage.expect("a report", lambda frame: frame.destination == BASIC)
    assert frame.flags == REPORT, "the report is not basic"
    assert [ids for ids, *_ in read_reports(frame)] == [short.ids], "the long one was reported"
    stage.never("the long one was reported", lambda frame: frame.destination == BASIC and any(
        ids == long.ids for ids, *_ in read_reports(frame)), 0.1)
