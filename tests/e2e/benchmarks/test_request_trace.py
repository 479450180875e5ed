# SPDX-License-Identifier: BSD-3-Clause
"""The trace of where requests wait: what it attributes to each stage, not how long they take."""
import sys

import pytest

from benchmark.messages import request_trace
from benchmark.messages.request_trace import REPLY, REQUEST, Event


def test_a_request_is_divided_into_its_stages():
    events = [Event(1000 * at, 1000 * arrived_at, 1000 * run_queue, 7, thread, 0, kind)
              for at, arrived_at, run_queue, thread, kind in (
                  (100, 0, 50, 1, REQUEST), (102, 0, 50, 1, REQUEST), (103, 101, 2, 2, REQUEST),
                  (107, 0, 5, 2, REPLY), (131, 115, 63, 1, REPLY))]
    request, = request_trace.requests_of(events, 0)
    assert list(request.values()) == [31, 1, 2, 4, 8, 16, 5, 13, 1, 1], request
    assert not request_trace.requests_of(events, 1)


@pytest.mark.slow
def test_the_trace_has_every_request(lab, build):
    done = lab.namespace("trace").run(
        "env", "ASAN_OPTIONS=verify_asan_link_order=0", sys.executable, request_trace.__file__,
        "--build", build, "--quick", timeout=120)
    assert "Mean of 40 requests" in done.stdout
