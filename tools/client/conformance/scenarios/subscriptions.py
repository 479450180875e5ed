# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios in which the client subscribes to a topic."""
from __future__ import annotations

import struct

from fields import EXTENDED, PART, REFUSED, REGISTER, TLV_NAME, WANT_ERROR
from frames import read_tlvs
from registry import scenario
from stage import WORK, WORK_NAME, Stage

TLV_OFFER, TLV_SUBSCRIPTION = 36, 76
TO_ALL = 2
NAMED = ((TLV_NAME, WORK_NAME.encode()),)


def change(stage: Stage, verb: str) -> None:
    stage.order(f"{verb} {WORK_NAME}")
    stage.printed("changed")
    stage.catch_up()


def registered_offer(stage: Stage) -> tuple[int, int, bool]:
    """The priority and weight in the last register, and whether it marks a subscription."""
    register = [frame for frame in stage.history if frame.type == REGISTER][-1]
    tlvs = [*read_tlvs(register.data), (0, b"")]
    for (kind, value), following in zip(tlvs, tlvs[1:]):
        if (kind, value[4:]) == (TLV_OFFER, WORK_NAME.encode()):
            priority, weight = struct.unpack_from("!HH", value)
            return priority, weight, following == (TLV_SUBSCRIPTION, b"")
    raise AssertionError("the register lacks the name")


def publish(stage: Stage, data: bytes) -> None:
    """Sends the first message of a feed."""
    stage.send(stage.compose(data, addressing=TO_ALL, destination=WORK, message=7 << 40, tlvs=NAMED)
               ._replace(flags=EXTENDED | PART))


def check_refusals(stage: Stage) -> None:
    request = stage.job(b"a")
    by_id = stage.job(b"b")._replace(addressing=0, destination=stage.bench.agent, tlvs=NAMED)
    for frame in request, by_id, stage.job(b"c")._replace(performative=0):
        report = stage.report_of(stage.send(frame))
        assert report.state == REFUSED, report[1:4]
    stage.send(stage.job(b"d")._replace(performative=0, flags=EXTENDED | WANT_ERROR, tlvs=NAMED))
    stage.nothing_more_is_printed()


@scenario
def subscription_is_a_marked_offer_that_every_router_accepts(stage: Stage) -> None:
    change(stage, "subscribe")
    _, weight, is_marked = registered_offer(stage)
    assert is_marked, "the offer is not marked as a subscription"
    assert weight != 0, "routers of 1.5.0 reject the weight 0"


@scenario
def subscription_gets_publications_and_refuses_other_messages(stage: Stage) -> None:
    """A router that skips the mark may select the subscriber as a provider."""
    change(stage, "subscribe")
    check_refusals(stage)
    publish(stage, b"tick")
    stage.printed("published tick")


@scenario
def subscription_outlasts_an_offer_of_its_name(stage: Stage) -> None:
    change(stage, "subscribe")
    change(stage, "offer")
    assert not registered_offer(stage)[2], "a name that is also served is marked"
    stage.accept(stage.answer_to(stage.send(stage.job(b"a"))))
    stage.printed("begun a")
    change(stage, "withdraw")
    assert registered_offer(stage)[2], "the subscription has ended with the offer"
    check_refusals(stage)
    publish(stage, b"tick")
    stage.printed("published tick")


@scenario
def subscription_ends_without_the_offer_of_its_name(stage: Stage) -> None:
    for verb in "offer", "subscribe", "unsubscribe":
        change(stage, verb)
    assert not registered_offer(stage)[2], "a name that is served is marked"
    stage.send(stage.job(b"a"))
    stage.printed("begun a")
