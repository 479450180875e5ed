# SPDX-License-Identifier: BSD-3-Clause
"""An agent that changes its offers while its routers are distant, fail, or refuse it."""
import contextlib
import ctypes

import pytest

from sim.clients.c_core import OK, Event, micro
from sim.clients.gates import GatedProcess
from sim.clients.wire import (
    ERROR, HEARTBEAT, OVERLOADED, REGISTER, UNAUTHORISED, answer_to, payload_of, read_tlvs,
    tlvs_of)
from sim.protocol.test_client_pace import TLV_LOAD, Site, gaps

CHANGED, TLV_OFFER, TLV_ADDS, TLV_COOKIE = 3, 36, 42, 44
SEVERAL_FRAMES = [f"{'long' * 10}/{number}" for number in range(40)]


class ChangingSite(Site):
    """Two routers or more, and one agent at a round trip of 40 ms."""

    def __init__(self, core, offers=("job",), routers=2, gated=False, binding=True):
        super().__init__(core, routers, 0, 3)
        self.made_at, self.delays, self.errors = [], [], []  # of each change
        self.events = 0
        self.registered = set()  # the offers in the last registration that was not refused
        self.refusal = lambda names: None  # returns an error code
        self.script.answers = self._answer_register
        self.process = GatedProcess if gated else self.process
        self.agent = self.start(offers, delay=0.02)
        self.core = self.agent.core
        self.core.receive = self._take_events
        if binding:
            self.core.serve_a_binding()
        self.clock.run(1)

    def _answer_register(self, _, datagram):
        tlvs = [*read_tlvs(payload_of(datagram))] if datagram[3] == REGISTER else []
        if TLV_COOKIE in dict(tlvs):
            names = {value[4:].decode() for kind, value in tlvs if kind == TLV_OFFER}
            if code := self.refusal(names):
                return [answer_to(datagram, ERROR, code, {})]
            self.registered = self.registered | names if TLV_ADDS in dict(tlvs) else names
        return None

    def _take_events(self, now):
        event = Event()
        while self.core.c.ph_core_event(self.core.core, ctypes.byref(event)):
            self.core.c.ph_free(event.message)
            if event.kind == CHANGED:
                self.events += 1
                for made_at in self.made_at[len(self.errors):event.ticket or None]:
                    self.delays.append(now - made_at)
                    self.errors.append(event.error)

    def change(self, seconds, name, function="ph_core_offer"):
        def make():
            self.made_at.append(self.clock.now)
            getattr(self.core.c, function)(self.core.core, name.encode(), micro(self.clock.now))
        self.agent.later(seconds, make)

    def churn(self, per_second, seconds):
        for number in range(per_second * seconds):
            self.change(number / per_second, f"session/{number}")
            self.change(number / per_second + 0.41, f"session/{number}", "withdraw_for_good")

    def reaches(self, router, seconds):
        return self.clock.run(seconds, lambda: self.router_of(self.agent) == router)


@pytest.fixture(name="sites")
def site_factory(core):
    with contextlib.ExitStack() as stack:
        yield lambda **options: stack.enter_context(
            contextlib.closing(ChangingSite(core, **options)))


@pytest.mark.parametrize("offers", [["job"], SEVERAL_FRAMES], ids=len)
def test_constant_changes_are_confirmed_and_displace_no_heartbeat(sites, offers):
    site = sites(offers=offers)
    site.churn(40, 4)
    heartbeats = site.requests(5, HEARTBEAT)
    assert site.errors == [OK] * 320 and max(site.delays) < 0.6
    assert site.registered == {*offers} and not site.agent.lapsed
    assert len(heartbeats) >= 4 and max(gaps(heartbeats)) < 1.3
    assert all(TLV_LOAD in each.tlvs for each in heartbeats)


def test_a_postponed_change_does_not_hide_that_the_session_is_lost(sites):
    site = sites()
    del site.script.answers
    site.script.waits[0, REGISTER] = 0.05
    site.change(0, "new")
    site.clock.run(0.2)
    site.cluster.restart(0)
    assert site.reaches(1, 1.5)


@pytest.mark.parametrize("per_second, crash_at, options", [
    (1, 1.3, {}), (40, 0.03, {}), (40, 0.07, {"offers": SEVERAL_FRAMES}),
    (4, 1, {"gated": True})])
def test_a_changing_agent_fails_over_and_back(sites, per_second, crash_at, options):
    site = sites(**options)
    site.churn(per_second, 15)
    site.clock.run(crash_at)
    site.cluster.crash(0)
    assert site.reaches(1, 2.1)
    site.cluster.restart(0)
    assert site.reaches(0, 10)
    assert {*site.errors} == {OK}


@pytest.mark.parametrize("datagram_bytes, delay_max", [(1_472, 0.3), (600, 1.2)])
def test_registers_stay_short_after_an_outage_only_on_a_narrow_path(sites, datagram_bytes,
                                                                    delay_max):
    site = sites(offers=SEVERAL_FRAMES)
    site.agent.up.datagram_bytes = 0
    site.clock.run(3.5)
    site.agent.up.datagram_bytes = datagram_bytes
    site.change(10, "first")
    site.change(20, "second")
    site.clock.run(22)
    assert site.errors == [OK, OK] and site.delays[1] < delay_max


@pytest.mark.parametrize("fault, seconds", [("drain", 1.2), ("cut_off", 3)])
def test_a_changing_agent_leaves_a_router_that_still_responds(sites, fault, seconds):
    site = sites(routers=3)
    site.churn(40, 5)
    site.clock.run(0.5)
    getattr(site.cluster, fault)(0)
    assert site.reaches(1, seconds)


@pytest.mark.parametrize("offers, pause", [(["job"], 0), (["job"], 0.03), (SEVERAL_FRAMES, 0.05)])
def test_only_the_forbidden_changes_are_refused(sites, offers, pause):
    site, forbidden = sites(offers=offers), {"x", "y"}
    site.refusal = lambda names: names & forbidden and UNAUTHORISED
    for number, name in enumerate("axbcdyxe"):
        site.change(number * pause, name)
    site.change(8 * pause, "b", "ph_core_withdraw")
    site.clock.run(4)
    assert site.errors == [UNAUTHORISED * (name in forbidden) for name in "axbcdyxeb"]
    assert site.registered == {*offers, *"acde"} and not site.agent.lapsed


@pytest.mark.parametrize("error, kept", [(OK, {"job", *"axb"}), (UNAUTHORISED, {"job"})])
def test_an_event_of_the_public_core_covers_all_changes(sites, error, kept):
    site = sites(binding=False)
    site.refusal = lambda names: "x" in names and error
    for number, name in enumerate("axb"):
        site.change(number * 0.07, name)
    site.clock.run(1)
    assert (site.events, site.errors, site.registered) == (1, [error] * 3, kept)


@pytest.mark.parametrize("seconds, binding", [(0.11, True), (4, True), (1, False)])
def test_changes_outlast_a_refusal_of_the_agent(sites, seconds, binding):
    site = sites(binding=binding)
    until = site.clock.now + seconds
    site.refusal = lambda _: site.clock.now < until and UNAUTHORISED
    site.change(0, "new")
    site.clock.after(0.3, site.churn, 40, int(seconds))
    site.clock.run(seconds + 3)
    assert site.errors == [OK] * len(site.made_at) and site.registered == {"job", "new"}


def test_an_offer_outlasts_two_removals_between_the_frames_of_its_registration(sites):
    site, removals = sites(offers=SEVERAL_FRAMES), []

    def remove_before_the_offer(_, datagram):
        if datagram[3] == REGISTER and b"unlucky" in datagram and len(removals) < 2 and \
                TLV_COOKIE in tlvs_of(datagram) and datagram[56:64] not in removals:
            removals.append(datagram[56:64])
            site.clock.after(0, site.cluster.command, "remove", site.agent)
            return []  # its retransmission finds the agent removed
        return None
    site.script.answers = remove_before_the_offer
    site.change(0, "unlucky")
    site.clock.run(8)
    assert (len(removals), site.errors) == (2, [OK])


@pytest.mark.parametrize("code, name", [(UNAUTHORISED, SEVERAL_FRAMES[-1]), (OVERLOADED, "new")])
def test_withdrawing_the_cause_of_a_refusal_unblocks_the_other_changes(sites, code, name):
    site = sites(offers=SEVERAL_FRAMES)
    site.refusal = lambda names: name in names and code
    site.change(0, "new")
    site.change(1, name, "ph_core_withdraw")
    site.clock.run(2 if code == OVERLOADED else 4)
    assert site.errors == [OK, OK] and site.registered == {*SEVERAL_FRAMES, "new"} - {name}
