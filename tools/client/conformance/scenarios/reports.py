# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios for when the client's reports leave, and which of them it saves.

A slow machine can make any report leave alone or late. So the scenarios try several times."""
from __future__ import annotations

import contextlib
import os
import signal
import statistics
import time
from collections.abc import Iterator, Sequence

from fields import PARTIAL, RECORD, Report, partial_details
from frames import Frame
from harness import ECHO
from registry import scenario
from scenarios.receiving import send_fragment
from stage import Stage

TRIES = 40


@contextlib.contextmanager
def at_once(stage: Stage) -> Iterator[None]:
    """Stops the client, so that it has all datagrams at hand that are sent meanwhile."""
    process = stage.bench.process
    process.send_signal(signal.SIGSTOP)
    try:
        os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        yield
    finally:
        process.send_signal(signal.SIGCONT)


def report_of_fragments(stage: Stage, message: Frame, count: int, arrived: set[int]) -> Report:
    details = partial_details(count, arrived).rstrip(b"\0")
    return stage.take("a report of the fragments", stage.reports, lambda report: (
        (report.ids, report.state, report.details.rstrip(b"\0")) ==
        (message.ids, PARTIAL, details)))


def is_reported_without_a_wait(stage: Stage, indexes: Sequence[int]) -> bool:
    message = stage.compose(b"")
    with at_once(stage):
        for index in indexes:
            send_fragment(stage, message, index, 20)
    report = report_of_fragments(stage, message, 20, set(indexes))
    waited_us = 10 * int(RECORD.unpack_from(report.frame.data)[4])
    return waited_us < 500


@scenario
def reports_for_one_agent_leave_together(stage: Stage) -> None:
    for _ in range(TRIES):
        with at_once(stage):
            messages = [stage.say(b"nothing") for _ in range(8)]
        if len({id(stage.report_of(message).frame) for message in messages}) == 1:
            return
    raise AssertionError("eight reports never shared a frame")


@scenario
def reports_are_replaced_by_quick_answers(stage: Stage) -> None:
    for _ in range(TRIES):
        request = stage.send(stage.job(b"a")._replace(destination=ECHO))
        stage.accept(stage.answer_to(request))
        stage.report_of(stage.say(b"nothing"))  # a report that still waits leaves with this one
        if request.ids not in [report.ids for report in stage.reports]:
            return
    raise AssertionError("each request was reported besides its answer")


@scenario
def reports_of_fragments_wait_for_eight_or_a_gap(stage: Stage) -> None:
    message, waits = stage.compose(b""), []
    for index in range(7):
        sent_at = time.time()
        send_fragment(stage, message, index, 20)
        report = report_of_fragments(stage, message, 20, set(range(index + 1)))
        waits.append(round(stage.time_of(report.frame) - sent_at, 5))
    assert statistics.median(waits) > 0.000_8, f"single fragments were reported after {waits} s"
    for indexes in range(8), (0, 2):
        assert any(is_reported_without_a_wait(stage, indexes) for _ in range(TRIES)), \
            f"the report of the fragments {[*indexes]} has waited"
