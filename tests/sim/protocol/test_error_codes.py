# SPDX-License-Identifier: BSD-3-Clause
"""A router's error code never reaches the program as success, or as one of the library's own."""
import contextlib
import ctypes

import pytest

from sim.clients.c_core import Event
from sim.clients.calls import Call
from sim.clients.wire import ACK, ERROR, MALFORMED, answer_to

NOW = 1.0
CALL = Call("job")
CALL.data = b""
OPERATIONS = {"request": lambda agent: agent.request(CALL, NOW),
              "gather": lambda agent: agent.gather(CALL, NOW),
              "offer": lambda agent: agent.offer("job", NOW)}


def respond(agent, kind, code):
    """Responds to all of the agent's frames, and returns the errors of the resulting events."""
    agent.c.ph_core_due(agent.core, int(NOW * 1e6))
    assert (sent := agent.output())
    for _, datagram in sent:
        agent.input(answer_to(datagram, kind, datagram[3] if kind == ACK else code, {}), NOW, 0)
    agent.c.ph_core_due(agent.core, int(NOW * 1e6))
    event, errors = Event(), []
    while agent.c.ph_core_event(agent.core, ctypes.byref(event)):
        errors.append(event.error)
        agent.c.ph_free(event.message)
    return errors


@pytest.mark.parametrize("code, errors", [
    (0, []), (99, [99]), (100, [MALFORMED]), (140, [MALFORMED])])
@pytest.mark.parametrize("operation", ["register", *OPERATIONS])
def test_codes_outside_the_range_of_routers(core, operation, code, errors):
    with contextlib.closing(core(b"a" * 16, [], 1, 1, NOW)) as agent:
        if operation != "register":
            assert respond(agent, ACK, 0) == [0]
            OPERATIONS[operation](agent)
        assert respond(agent, ERROR, code) == errors
