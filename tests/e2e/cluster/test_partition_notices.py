# SPDX-License-Identifier: BSD-3-Clause
"""A subscriber gets one outage notice if publishers at another router may have missed it."""
import concurrent.futures
import contextlib
import threading

import pytest

from e2e.cluster.socket_site import REGISTRATION_SECONDS, SocketSite, gather, publish
from lab.namespaces import wait_until

import posthaste

pytestmark = pytest.mark.slow
NOTICE_SECONDS = 1.5  # a client holds a notice back for 1 s
REPEAT_SECONDS = 2.0  # a router repeats its notice for so long


def await_notices(*subscribers):
    wait_until(lambda: all(each.outages for each in subscribers), 20,
               lambda: f"outage notices: {[each.outages for each in subscribers]}")


def publish_and_close(site, number, name):
    """Afterwards, nobody can retransmit the message or count it as missed."""
    publisher = site.caller(number)
    publish(publisher, name, b"lost")
    publisher.close()


def confirmed_subscriber(site, name, by):
    """A subscriber at the first router, which the router `by` knows."""
    subscriber = site.provider(1, name)
    site.await_known(by, name, subscriber)
    return subscriber


def test_a_short_partition_fails_calls_and_only_new_subscribers_get_a_notice(lab):
    site = SocketSite(lab, 2, "wan").start()
    early, caller = confirmed_subscriber(site, "a/news", by=2), site.caller(2)
    lab.clock.let_pass(REGISTRATION_SECONDS)  # until the confirmation has returned
    with site.isolate(2):
        late, closing = site.provider(1, "a/news"), site.provider(1, "a/news")
        lab.clock.let_pass(REGISTRATION_SECONDS + 0.1)
        for call in (caller.gather, lambda name, timeout: publish(caller, name, b"1", timeout)):
            with pytest.raises(posthaste.Incomplete, match="another router does not respond"):
                call("a/news", timeout=0.5)
        closing.close()
        assert closing.outages == 1
    await_notices(late)
    publish(caller, "a/news", b"2")
    lab.clock.let_pass(REPEAT_SECONDS)
    assert (early.outages, late.outages) == (0, 1)
    assert early.received == [b"1", b"2"] and b"2" in late.received


def test_a_long_partition_gives_one_notice_also_to_a_subscriber_that_closes(lab):
    site = SocketSite(lab, 3, "fast").start()
    staying, closing = (confirmed_subscriber(site, name, by=3) for name in ("a/news", "a/more"))
    with site.isolate(3):
        site.await_failed(3, by=[1, 2])
        site.await_failed(1, by=[3])
        publish_and_close(site, 3, "a/more")
        closing.close()
        assert (closing.received, closing.outages) == ([], 1)
    await_notices(staying)
    lab.clock.let_pass(REPEAT_SECONDS + NOTICE_SECONDS)
    assert staying.outages == 1


@pytest.mark.parametrize("how, count", [("replace", 3), ("stop", 2)])
def test_the_subscribers_side_remembers_a_partition_in_new_processes(lab, how, count):
    site = SocketSite(lab, count, "fast").start()
    early, others = confirmed_subscriber(site, "a/early", by=count), range(1, count)
    with site.isolate(count):
        site.await_failed(count, by=others)
        site.await_failed(1, by=[count])
        late = site.provider(1, "a/late")
        publish_and_close(site, count, "a/late")
        for number in others:
            getattr(site.faults, how)(number).undo()
    await_notices(early, late)
    assert not late.received


def test_a_router_that_left_gives_a_notice_only_after_it_has_served_alone(lab):
    site = SocketSite(lab, 2).start()
    subscriber = confirmed_subscriber(site, "a/news", by=2)
    stopped = site.faults.stop(2)
    site.await_status(2, "left", by=[1])
    with site.isolate(2):
        stopped.undo()
        wait_until(lambda: site.routers[2].command("check")["ready"], pause=0.1)
        publish_and_close(site, 2, "a/news")
        stopped = site.faults.stop(2)
    assert (subscriber.received, subscriber.outages) == ([], 0)
    stopped.undo()
    await_notices(subscriber)


@contextlib.contextmanager
def steady_calls(caller, name, providers):
    """Gathers and publishes meanwhile. Yields the published messages, and a function that waits
    for a further call."""
    done, published = threading.Event(), []

    def call():
        while not done.wait(0.1):
            assert gather(caller, name, 10) == {provider.id for provider in providers}
            publish(caller, name, data := b"%d" % len(published), 10)
            published.append(data)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        calls = pool.submit(call)

        def await_call():
            count = len(published)
            wait_until(lambda: len(published) > count + 1 or calls.done() and calls.result())
        try:
            yield published, await_call
        finally:
            done.set()
    calls.result()


def test_joining_replacing_and_rolling_restarts_cause_no_notice_and_no_failed_call(lab):
    site = SocketSite(lab, 3, changes={"system": {"drain_ms": 2_000}})
    for number in (1, 2):
        site.routers[number].start()
    site.await_status(2, "alive", by=[1])
    providers = [site.provider(1, "a/job", spare=[2]), site.provider(2, "a/job", spare=[3])]
    caller = site.caller(1, 3)
    site.await_known(1, "a/job", *providers)
    with steady_calls(caller, "a/job", providers) as (published, await_call):
        site.routers[3].start()
        site.await_cluster()
        for fault in (site.faults.replace, site.faults.stop):
            for number in (3, 2, 1):  # so that agents move only to routers that are done
                fault(number).undo()
                checked = site.routers[number].command("cluster", "check", expect=3, wait=60)
                assert checked["result"] == "equal", checked
                await_call()
        lab.clock.let_pass(NOTICE_SECONDS)
    for provider in providers:
        assert [data for data in provider.received if data != b"gather"] == published
        assert (provider.outages, provider.missed) == (0, 0)
