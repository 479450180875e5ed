# SPDX-License-Identifier: BSD-3-Clause
"""A subscriber whose router reports an outage in progress gets one notice for it.

The test plays the router of a single core."""
import contextlib

import pytest

from frames import HEADER
from harness import ROUTER
from sim.clients.wire import (
    ACK, DEREGISTER, ERROR, EXTENDED, HEARTBEAT, REGISTER, UNAUTHORISED, UNREACHABLE, answer_to,
    with_flags)

AGENT, TOPIC, UNKNOWN_AGENT, TLV_STATS_TOKEN, ENDED = b"a" * 16, "news", 1, 56, 5
NOTICE = HEADER.pack(0x5048, 0x14, ERROR, UNAUTHORISED, 0, 0x50, 8, EXTENDED | UNREACHABLE, 0, 0,
                     AGENT, ROUTER, 0, 0)


class Router:
    def __init__(self, agent):
        self.agent, self.now = agent, 1.0
        self.in_outage, self.has_session, self.token = False, True, b"1234"

    def _answer(self, request):
        if request[3] == HEARTBEAT and not self.has_session:
            return answer_to(request, ERROR, UNKNOWN_AGENT, {})
        self.has_session = True
        tlvs = {TLV_STATS_TOKEN: self.token * (request[3] == REGISTER)}
        return with_flags(answer_to(request, ACK, request[3], tlvs), UNREACHABLE * self.in_outage)

    def serve(self, seconds):
        """Returns the agent's count of outages."""
        for _ in range(round(100 * seconds)):
            self.now += 0.01
            self.agent.due(self.now)
            self.agent.receive(self.now)  # takes the events
            for _, request in self.agent.output():
                if request[3] in (REGISTER, HEARTBEAT, DEREGISTER):
                    self.agent.input(self._answer(request), self.now, 0)
        return self.agent.outages()

    def notify(self):
        self.in_outage = False
        self.agent.input(NOTICE, self.now, 0)

    def close_agent(self):
        """Returns the count at the moment in which the agent has ended."""
        self.agent.finish(1, self.now)
        for _ in range(200):
            outages = self.serve(0.01)
            if ENDED in self.agent.states:
                return outages
        return pytest.fail(f"the agent's states are {self.agent.states}")


@pytest.fixture(name="router")
def router_of_a_subscriber(core):
    with contextlib.closing(core(AGENT, [TOPIC], 1, 1, 1.0)) as agent:
        router = Router(agent)
        router.serve(2)
        yield router


@pytest.fixture(name="isolated")
def router_in_an_outage(router):
    router.in_outage = True
    assert router.serve(5) == 0
    return router


def test_an_outage_that_ends_without_a_notice_is_forgotten(isolated):
    isolated.in_outage = False
    isolated.agent.offer("more", isolated.now)
    assert (isolated.serve(5), isolated.close_agent()) == (0, 0)


@pytest.mark.parametrize("seconds", [0, 0.5, 5])
def test_a_notice_counts_once_however_soon_the_agent_closes(isolated, seconds):
    isolated.notify()
    isolated.serve(seconds)
    assert isolated.close_agent() == 1


@pytest.mark.parametrize("has_ended", [False, True])
def test_closing_during_an_outage_gives_a_notice(isolated, has_ended):
    isolated.in_outage = not has_ended
    assert isolated.close_agent() == 1


def test_the_ack_of_the_deregistration_can_give_the_notice(router):
    router.in_outage = True
    assert router.close_agent() == 1


@pytest.mark.parametrize("seconds", [0, 5])
def test_withdrawing_the_last_offer_gives_a_notice(router, seconds):
    router.in_outage = True
    router.serve(seconds)
    router.agent.withdraw(TOPIC, router.now)
    assert (router.serve(1.5), router.serve(5), router.close_agent()) == (1, 1, 1)


@pytest.mark.parametrize("notifies", [False, True])
@pytest.mark.parametrize("seconds", [0, 5])
def test_a_new_session_inherits_the_notice(isolated, seconds, notifies):
    """The new router reports an outage too, for so many seconds."""
    isolated.has_session, isolated.in_outage = False, seconds != 0
    assert isolated.serve(seconds) == 0
    isolated.in_outage = False
    if notifies:
        isolated.serve(1)
        isolated.notify()
    assert (isolated.serve(5), isolated.close_agent()) == (1, 1)


def test_an_update_can_reveal_a_new_session(isolated):
    isolated.token, isolated.in_outage = b"5678", False
    isolated.agent.offer("more", isolated.now)
    assert isolated.serve(2) == 1


def test_an_agent_without_offers_gets_no_notice(core):
    with contextlib.closing(core(AGENT, [], 1, 1, 1.0)) as agent:
        router = Router(agent)
        router.in_outage = True
        assert (router.serve(5), router.close_agent()) == (0, 0)
