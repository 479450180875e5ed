# SPDX-License-Identifier: BSD-3-Clause
"""A call covers all providers of a name, or fails with the cause."""
import collections
import concurrent.futures
import uuid

import pytest

from e2e.cluster.socket_site import REGISTRATION_SECONDS, SocketSite, close_all, gather, publish
from lab import clock
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS

import posthaste

pytestmark = pytest.mark.slow
FULL = "table of the router is full"
REFUSAL_SECONDS = 0.5  # the timeout of a call that must fail
PROMPT_SECONDS = 0.5  # less than any wait for a router's tables


def seconds_of(call):
    began = clock.now()
    call()
    return clock.now() - began


def await_finding(router, code):
    return wait_until(lambda: router.findings().get(code), what=code, pause=0.05)


def site_with_small_first_router(lab, changes):
    site = SocketSite(lab, 2)
    site.configure(1, changes)
    return site.start()


def request_mistyped(caller):
    with pytest.raises(posthaste.NoProvider):
        caller.request("a/mistyped", timeout=HANG_SECONDS)


def test_a_full_table_fails_only_the_calls_for_names_that_it_left_out(lab, check_time):
    site = site_with_small_first_router(lab, {"agents": {"agents_max": 8}})
    caller, early = site.caller(1), site.provider(2, "a/early")
    site.await_known(1, "a/early", early)
    request_mistyped(caller)  # waits until the agents of the new routers have had time to register
    healthy_seconds = seconds_of(lambda: request_mistyped(caller))
    providers = [site.provider(2, "a/all", f"a/own/{number}") for number in range(10)]
    await_finding(site.routers[1], "routes_left_out")
    lab.clock.let_pass(REGISTRATION_SECONDS)

    for call, name in ((caller.gather, "a/all"), (caller.providers, "a/all"),
                       (caller.request, "a/own/9")):
        with pytest.raises(posthaste.Incomplete, match=FULL) as raised:
            call(name, timeout=REFUSAL_SECONDS)
        assert raised.value.delivered is False
    assert not any(provider.received for provider in providers)
    assert gather(caller, "a/early") == {early.id}
    assert caller.providers("a/mistyped", timeout=HANG_SECONDS) == []
    full_seconds = seconds_of(lambda: request_mistyped(caller))

    close_all(providers[:-1])
    wait_until(lambda: "routes_left_out" not in site.routers[1].findings(), pause=0.05)
    wait_until(lambda: caller.gather("a/all", timeout=HANG_SECONDS).keys() == {providers[-1].id})
    check_time(full_seconds, healthy_seconds + 0.1, "the failure for a mistyped name")


def test_a_request_at_a_left_out_replica_does_not_run_again(lab):
    site = site_with_small_first_router(lab, {"capabilities": {"names_max": 8}})
    caller, known = site.caller(1), site.provider(2, "a/job")
    site.await_known(1, "a/job", known)
    for number in range(10):
        site.provider(2, f"a/other/{number}")
    left_out = site.provider(2, "a/job", "a/own", host=2)
    await_finding(site.routers[1], "capabilities_left_out")
    request_mistyped(caller)
    with pytest.raises(posthaste.Incomplete, match=FULL):
        caller.gather("a/job", timeout=REFUSAL_SECONDS)

    def replicas_ran():
        return collections.Counter(known.received + left_out.received + newcomer.received)
    newcomer, payloads = site.caller(1).echo(), [b"%d" % number for number in range(30)]
    with concurrent.futures.ThreadPoolExecutor(len(payloads)) as pool:
        with site.faults.drop('iifname "h2"'):  # the replica runs requests, but is not heard
            calls = [pool.submit(caller.request, "a/job", data, timeout=10) for data in payloads]
            wait_until(lambda: len(replicas_ran()) == len(payloads))
            newcomer.serve("a/job", newcomer.take)
            lab.clock.let_pass(1.3)  # the caller searches, but the replica does not count as silent
    assert left_out.received
    assert replicas_ran() == collections.Counter(payloads)
    assert [call.result().data for call in calls] == payloads


def test_patterns_beyond_the_memory_fail_only_their_own_names_and_the_checks(lab):
    small = {"capabilities": {"database_mb": 1}}
    site = site_with_small_first_router(lab, small)
    router, publisher, other = site.routers[1], site.caller(1), site.provider(2, "a/news")

    def prefix(kind):
        return "/".join((f"a/{kind}", *(str(uuid.UUID(bytes=lab.dice.randbytes(16)))
                                        for _ in range(2))))
    for _ in range(14):
        site.provider(2, *(f"{prefix('sensors')}/temperature/*" for _ in range(50)))
    subscriber = site.provider(2, f"{(topic := prefix('orders'))}/*")
    lab.clock.let_pass(REGISTRATION_SECONDS)

    publish(publisher, "a/news", b"news")
    wait_until(lambda: other.received == [b"news"])
    with pytest.raises(posthaste.Incomplete, match=FULL):
        publish(publisher, f"{topic}/new", b"order", 2 * REFUSAL_SECONDS)
    assert "database_mb" in await_finding(router, "capabilities_left_out")
    request_mistyped(publisher)
    assert site.routers[2].command("cluster", "check")["problems"] == ["r1 is not healthy"]

    site.revert(1, small)
    router.command("reload")
    wait_until(lambda: "capabilities_left_out" not in router.findings(), pause=0.05)
    publish(site.caller(1), f"{topic}/new", b"later")
    wait_until(lambda: b"later" in subscriber.received)


@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_a_dead_router_delays_calls_only_until_it_is_declared_failed(lab, check_time, fault):
    site = SocketSite(lab, 3, "fast").start()
    caller, providers = site.caller(1), [site.provider(number, "a/job") for number in (1, 2)]
    site.await_known(1, "a/job", *providers)

    def call():
        assert gather(caller, "a/job") == {provider.id for provider in providers}
        publish(site.caller(1), "a/job", b"news")
    call()
    getattr(site.faults, fault)(3)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        failure = pool.submit(site.await_failed, 3, by=[1])
        wait_until(lambda: call() or failure.done(), pause=0.1)
        failure.result()
    seconds = seconds_of(call)
    site.routers[3].kill()
    check_time(seconds, PROMPT_SECONDS, "gather() and a flush")


@pytest.mark.parametrize("stored", [True, False], ids=["with-sessions", "without"])
def test_a_restarted_router_lists_all_providers(lab, check_time, stored):
    site = SocketSite(lab, 2, changes={} if stored else {"store": None}).start()
    providers = [site.provider(number, "a/job") for number in (1, 1, 1, 1, 2)]
    site.await_known(1, "a/job", *providers)
    (site.faults.stop if stored else site.faults.kill)(1).undo()
    began = clock.now()
    listed = site.caller(1).providers("a/job", timeout=HANG_SECONDS)
    seconds = clock.now() - began
    assert {each.agent for each in listed} == {provider.id for provider in providers}
    check_time(seconds, 1.0 if stored else 3.5, "providers()")
