# SPDX-License-Identifier: BSD-3-Clause
"""What a core makes of its router's answers to offers and queries, frame by frame."""
import ctypes
import struct
import uuid

import pytest

from harness import NAMESPACE
from sim.clients.c_core import ANSWER, Event
from sim.clients.wire import (
    ACK, ERROR, EXTENDED, HEADER, MESSAGE, QUERY, QUERY_REPLY, REGISTER, ROUTER, UNAUTHORISED,
    UNKNOWN_CAPABILITY, read_tlvs)

AGENT, OTHER = bytes(15) + b"a", bytes(15) + b"o"
ACKNOWLEDGE, PROBE, ATTEMPT_1, INFORM = 64, 1024, 0x1000, 8
TAKEN, REFUSED, DRAINING = 1, 4, 9
PROVIDER_BYTES = 256  # of a ph_provider


class Wire:
    """A registered core. The test is its router."""

    def __init__(self, core, *offers):
        self.now, self.number = 1.0, 0
        self.core = core(AGENT, offers, 1, 1, self.now)
        self.c = self.core.c
        self.answer(self.sent(REGISTER)[0], ACK)

    def sent(self, kind):
        self.core.due(self.now)
        return [datagram for _, datagram in self.core.output() if datagram[3] == kind]

    def call(self, function, *arguments):
        return function(self.core.core, *arguments, round(self.now * 1e6))

    def give(self, kind, code, flags, to, source, ids, payload=b"", addressing=0):
        header = HEADER.pack(0x5048, 0x14, kind, code, addressing, 0x50, 8, flags, len(payload), 0,
                             to, source, *ids)
        return self.core.input(header + payload, self.now, 0)

    def answer(self, request, kind, code=0, payload=b"", source=ROUTER):
        return self.give(kind, code, EXTENDED, AGENT, source, HEADER.unpack_from(request)[12:],
                         payload)

    def offers_in_register(self):
        register = self.sent(REGISTER)[-1]
        return register, {value[4:].decode() for kind, value in read_tlvs(register[64:])
                          if kind == 36}

    def withdraw(self, name):
        assert self.call(self.c.ph_core_withdraw, name.encode()) == 0
        self.answer(self.sent(REGISTER)[-1], ACK)

    def report_on(self, name, probe=False):
        """The state and the details, for a message to a capability."""
        self.number += 1
        self.give(MESSAGE, INFORM * probe, EXTENDED | ACKNOWLEDGE | ATTEMPT_1 | PROBE * probe,
                  uuid.uuid5(NAMESPACE, name).bytes, OTHER, (1, self.number), addressing=1)
        report, = self.sent(MESSAGE)
        return report[80], *report[86:]

    def providers(self):
        """The result of the query. None: it is still open."""
        event = Event()
        while self.c.ph_core_event(self.core.core, ctypes.byref(event)):
            if event.kind == ANSWER:
                data = ctypes.string_at(event.message[0].data, event.message[0].bytes)
                self.c.ph_free(event.message)
                return [data[at:at + 16] for at in range(0, len(data), PROVIDER_BYTES)]
        return None


@pytest.fixture(name="wire")
def core_with_three_offers(core):
    made = Wire(core, "a", "b", "c")
    yield made
    made.core.close()


def page(*agents, cursor=0):
    return b"".join(struct.pack("!BB16sHHHBB", 38, 24, each, 50, 100, 0, 1, 0)
                    for each in agents) + struct.pack("!BBI", 39, 4, cursor) * bool(cursor)


def test_only_the_router_answers_a_query(wire):
    wire.call(wire.c.ph_core_providers, b"job", 10**7)
    query, = wire.sent(QUERY)
    assert not wire.answer(query, QUERY_REPLY, payload=page(AGENT), source=OTHER)
    assert not wire.answer(query, ERROR, 6, source=OTHER)
    assert wire.answer(query, QUERY_REPLY, payload=page(OTHER))
    assert wire.providers() == [OTHER]


@pytest.mark.parametrize("found", [[], [OTHER]])
def test_a_router_that_knows_no_provider_is_asked_once_more(wire, found):
    wire.call(wire.c.ph_core_providers, b"job", 10**7)
    wire.answer(wire.sent(QUERY)[0], ERROR, UNKNOWN_CAPABILITY)
    wire.now += 0.09
    assert not wire.sent(QUERY) and wire.providers() is None
    wire.now += 0.02
    again, = wire.sent(QUERY)
    assert len(again) > 1_024
    wire.answer(again, *((QUERY_REPLY, 0, page(*found)) if found else (ERROR, UNKNOWN_CAPABILITY)))
    assert wire.providers() == found


def test_a_query_without_the_time_for_that_ends_at_once(wire):
    wire.call(wire.c.ph_core_providers, b"job", 150_000)
    wire.answer(wire.sent(QUERY)[0], ERROR, UNKNOWN_CAPABILITY)
    assert wire.providers() == []


def test_a_provider_on_two_pages_is_listed_once(wire):
    agents = [bytes((number,)) * 16 for number in range(4)]
    wire.call(wire.c.ph_core_providers, b"job", 10**7)
    wire.answer(wire.sent(QUERY)[0], QUERY_REPLY, payload=page(*agents[:3], cursor=3))
    wire.answer(wire.sent(QUERY)[0], QUERY_REPLY, payload=page(*agents[1:]))
    assert wire.providers() == agents


@pytest.mark.parametrize("function, kept", [("ph_core_withdraw", {"a", "b", "c"}),
                                            ("withdraw_for_good", {"a", "c"})])
def test_a_refusal_undoes_new_offers_but_no_final_withdrawal(wire, function, kept):
    assert wire.call(wire.c.ph_core_offer, b"new") == 0
    assert wire.call(getattr(wire.c, function), b"b") == 0
    register, offers = wire.offers_in_register()
    assert offers == {"a", "c", "new"}
    wire.answer(register, ERROR, UNAUTHORISED)
    assert wire.offers_in_register()[1] == kept


@pytest.mark.parametrize("probe", [False, True])
@pytest.mark.parametrize("pattern", [None, b"other/*"])
def test_each_withdrawn_offer_is_refused_until_it_is_offered_again(wire, pattern, probe):
    if pattern:
        wire.call(wire.c.ph_core_offer, pattern)
    wire.withdraw("a")
    wire.withdraw("b")
    assert [wire.report_on(name, probe) for name in "abc"] == [(REFUSED, DRAINING)] * 2 + [(TAKEN,)]
    wire.call(wire.c.ph_core_offer, b"a")
    wire.sent(REGISTER)
    assert wire.report_on("a", probe) == (TAKEN,)


def test_a_withdrawn_offer_that_a_pattern_covers_is_taken(wire):
    wire.call(wire.c.ph_core_offer, b"*")
    wire.withdraw("a")
    assert wire.report_on("a") == (TAKEN,)


@pytest.mark.parametrize("refusals", [1, 3])
def test_a_refused_weight_is_restored_even_if_the_old_offers_are_refused_too(wire, refusals):
    assert wire.call(wire.c.ph_core_offer, b"a@50*7") == 0
    for number in range(refusals):
        wire.answer(wire.sent(REGISTER)[-1], ERROR, UNAUTHORISED)
        wire.now += 3 * number
    register, offers = wire.offers_in_register()
    assert offers == {"a", "b", "c"}
    assert (36, struct.pack("!HH", 50, 100) + b"a") in read_tlvs(register[64:])


def test_a_new_name_is_registered_alone_and_any_other_change_with_all(core):
    wire, names = Wire(core, "first"), {"first"}
    for number in range(60):
        wire.core.offer(name := f"a/long/name/for/a/topic/{number}", wire.now)
        register, offers = wire.offers_in_register()
        assert offers == {name} and 42 in dict(read_tlvs(register[64:]))
        wire.answer(register, ACK)
        assert not wire.sent(REGISTER)
        names.add(name)
    for change in "first@7", "first":
        wire.core.offer(change, wire.now)
        wire.core.offer(f"beside/{len(change)}", wire.now)
        names.add(f"beside/{len(change)}")
        sent = set()
        while registers := wire.sent(REGISTER):
            sent |= {value[4:].decode() for kind, value in read_tlvs(registers[-1][64:])
                     if kind == 36}
            wire.answer(registers[-1], ACK)
        assert sent == names


def test_a_withdrawal_during_a_registration_is_not_hidden_by_an_addition(core):
    wire = Wire(core, "first", "gone")
    wire.core.offer("second", wire.now)
    register, _ = wire.offers_in_register()
    assert wire.call(wire.c.withdraw_for_good, b"gone") == 0
    wire.core.offer("third", wire.now)
    wire.answer(register, ACK)
    assert wire.offers_in_register()[1] == {"first", "second", "third"}


def test_an_addition_at_a_restarted_router_is_followed_by_all_offers(core):
    wire = Wire(core, "first")
    wire.core.offer("second", wire.now)
    wire.answer(wire.offers_in_register()[0], ACK, payload=bytes((56, 4, 1, 2, 3, 4)))
    assert wire.offers_in_register()[1] == {"first", "second"}
