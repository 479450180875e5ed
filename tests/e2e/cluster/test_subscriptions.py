# SPDX-License-Identifier: BSD-3-Clause
"""A subscriber gets publications and nothing else, and a publisher learns that it is rejected."""
import contextlib

import pytest

from e2e.cluster.socket_site import SocketSite, gather, publish
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS

import posthaste

pytestmark = pytest.mark.slow
REJECTED = "has only subscribers that reject this tenant"


def subscriber(site, number, *topics, **options):
    agent = site.caller(number, **options).echo()
    for topic in topics:
        agent.subscribe(topic, agent.take)
    agent.flush(HANG_SECONDS)
    return agent


def await_offers(site, number, expected):
    """`expected` has the numbers of providers and subscribers, by name or pattern."""
    def shown():
        rows = site.routers[number].command("show", "capabilities")["capabilities"]
        return {row["capability"]: (row["providers"], row["subscribers"]) for row in rows
                if row["providers"] or row["subscribers"]}
    wait_until(lambda: shown() == expected, what=lambda: f"{shown()} is {expected}", pause=0.05)


@pytest.mark.parametrize("offer", ["a/job", "a/j*"])
def test_subscribers_get_publications_and_neither_take_requests_nor_hide_providers(lab, offer):
    site = SocketSite(lab, 2).start()
    provider = site.provider(2, offer)
    subscribers = [subscriber(site, number, *topics) for number in (1, 2)
                   for topics in (["a/job"], ["a/*"], ["a/job", "a/j*"])]
    expected = {"a/job": (0, 4), "a/*": (0, 2), "a/j*": (0, 2)}
    expected[offer] = (1, expected[offer][1])
    for number in (1, 2):
        await_offers(site, number, expected)
        caller = site.caller(number)
        for strategy in ("sticky", "priority", "weighted", "least-loaded") * 10:
            assert caller.request("a/job", b"call", strategy=strategy).data == b"call"
        assert gather(caller, "a/job") == {provider.id}
        assert [each.agent for each in caller.providers("a/job")] == [provider.id]
        publish(caller, "a/job", b"news")
        publish(caller, "a/other", b"by pattern")
        with pytest.raises(posthaste.NoProvider):
            caller.request("a/other", timeout=HANG_SECONDS)
    by_name, by_pattern = [b"news"] * 2, [b"news", b"by pattern"] * 2
    expected = [by_name, by_pattern, by_name * 2] * 2  # each matching subscription gets a copy
    wait_until(lambda: [each.received for each in subscribers] == expected,
               what=lambda: str([each.received for each in subscribers]))
    assert provider.received.count(b"news") == 2


def test_an_offer_and_a_subscription_of_one_name_end_separately(lab):
    site = SocketSite(lab, 2).start()
    agent, caller = site.provider(1, "a/job"), site.caller(2)
    subscription = agent.subscribe("a/job")
    for step, counts in ((lambda: None, (1, 0)), (lambda: agent.withdraw("a/job"), (0, 1)),
                         (lambda: agent.serve("a/job", agent.take), (1, 0))):
        step()
        agent.flush(HANG_SECONDS)
        await_offers(site, 2, {"a/job": counts})
        assert len(caller.providers("a/job")) == counts[0]
        publish(caller, "a/job", b"news")
        assert subscription.receive(HANG_SECONDS).data == b"news"
    subscription.close()
    assert caller.request("a/job", b"call").data == b"call"


def test_the_least_preferred_provider_is_no_subscriber(lab):
    site = SocketSite(lab, 2).start()
    standby, listener = site.provider(1, "a/job@0*1"), subscriber(site, 1, "a/job")
    await_offers(site, 2, {"a/job": (1, 1)})
    assert gather(site.caller(2), "a/job") == {standby.id}
    listener.serve("a/other@0*1", listener.take)
    with pytest.raises(posthaste.Refused, match="raise its priority or weight"):
        listener.flush(HANG_SECONDS)


@pytest.mark.parametrize("how, has_store", [("kill", True), ("stop", False), ("replace", False)])
def test_a_new_process_restores_a_subscription_as_one(lab, how, has_store):
    site = SocketSite(lab, 2, changes={} if has_store else {"store": None}).start()
    agent = subscriber(site, 1, "a/news", "a/more/*")
    agent.serve("a/job", agent.take)
    expected = {"a/news": (0, 1), "a/more/*": (0, 1), "a/job": (1, 0)}
    await_offers(site, 2, expected)
    agent.flush(HANG_SECONDS)
    with site.faults.drop('iifname "h1"'):  # so that it cannot register again
        getattr(site.faults, how)(1).undo()
        assert site.routers[1].command("show", "agent", str(agent.id))["capabilities"] == [
            "a/job", "+a/news"]
        await_offers(site, 2, expected)


@pytest.mark.parametrize("number", [1, 2])
@pytest.mark.parametrize("topic", ["b/news", "b/*"])
def test_flush_raises_if_all_subscribers_reject_a_tenant_that_may_not_offer_the_name(
        lab, number, topic):
    site = SocketSite(lab, 2, changes={"tenant b": {"accept_from": "b"}}).start()
    rejecting, publisher = subscriber(site, 1, topic, tenant="b"), site.caller(number)
    await_offers(site, number, {topic: (0, 1)})
    for _ in range(2):
        with pytest.raises(posthaste.Forbidden):
            publish(publisher, "b/news", b"lost")
        publisher.flush(HANG_SECONDS)  # each loss is reported once
    publish(publisher, "a/unheard", b"nobody subscribes")
    rejecting.close()
    await_offers(site, number, {})
    publish(publisher, "b/news", b"nobody subscribes")
    assert not rejecting.received


def test_tenants_that_share_a_name_get_one_warning_until_their_own_subscriber_comes(lab, caplog):
    isolated = {f"tenant {name}": {"accept_from": name, "capabilities": None} for name in "ab"}
    site = SocketSite(lab, 2, changes=isolated).start()
    other, publisher = subscriber(site, 1, "news", "more", tenant="b"), site.caller(2)
    own = subscriber(site, 1, "more")
    await_offers(site, 2, {"news": (0, 1), "more": (0, 2)})
    for topic in ("news", "more") * 3:
        publish(publisher, topic, b"1")
    wait_until(lambda: own.received == [b"1"] * 3 and REJECTED in caplog.text)
    with contextlib.closing(publisher):
        assert caplog.text.count(REJECTED) == caplog.text.count(f"news {REJECTED}") == 1
    assert not other.received
