# SPDX-License-Identifier: BSD-3-Clause
"""posthastectl drain and undrain, and what routers say of a planned absence."""
import concurrent.futures
import contextlib
import json
import re
import threading

import pytest

import posthaste
from e2e.cluster.socket_site import SocketSite
from lab.laboratory import program
from lab.namespaces import run, wait_until
from lab.router import AdminError
from lab.site import R1, Site
from lab.timing import HANG_SECONDS
from sim.sites.virtual_site import VirtualSite

BLAME = re.compile("network|keyring|firewall|has not answered|seed is responding")


def ctl(site, number, *words):
    return run(program(site.lab.build, "posthastectl"), "--socket", site.routers[number].socket,
               *words, check=False, timeout=2 * HANG_SECONDS)


def virtual_site(lab, count=3):
    site = VirtualSite(lab, count=count).start()
    lab.clock.let_pass(10.0)
    return site


def await_healthy(site):
    done = ctl(site, 1, "cluster", "check", "--expect", len(site.routers), "--wait", 60)
    assert done.returncode == 0, done.stdout


def started_site(lab, count):
    site = SocketSite(lab, count, changes={"port fabric": {"path_timeout_ms": 2_000}}).start()
    await_healthy(site)
    return site


@contextlib.contextmanager
def calling(callers, name):
    """Yields the list of replies. A failed call ends its thread, and is raised at the end."""
    replies, ended = [], threading.Event()

    def call(caller):
        while not ended.wait(0.005):
            replies.append(caller.request(name, b"x", timeout=HANG_SECONDS))
    with concurrent.futures.ThreadPoolExecutor(len(callers)) as pool:
        threads = [pool.submit(call, caller) for caller in callers]
        try:
            yield replies
        finally:
            ended.set()
        for thread in threads:
            thread.result()


@pytest.mark.slow
def test_no_call_fails_while_each_router_is_drained_and_restarted(lab):
    site = started_site(lab, 3)
    orders = [(1, 2, 3), (2, 3, 1), (3, 1, 2)]
    providers = [site.provider(first, "a/work", spare=others) for first, *others in orders]
    callers = [site.caller(*order) for order in orders]
    for number in site.numbers:
        site.await_known(number, "a/work", *providers)
    with calling(callers, "a/work") as replies:
        for number, router in site.routers.items():
            before = len(replies)
            assert ctl(site, number, "drain", "--wait", 60).returncode == 0
            assert not router.agents() and router.http("/readyz")[0] == 503
            assert router.stop() == 0
            router.start()
            await_healthy(site)
            assert len(replies) > before and router.http("/readyz")[0] == 200
    assert sum(len(each.received) for each in providers) == len(replies)


def test_a_drain_lists_who_stayed_and_undrain_brings_the_others_back(lab):
    site = started_site(lab, 2)
    router, mobile, bound = site.routers[1], site.caller(1, 2), site.provider(1, name="bound")
    done = ctl(site, 1, "--json", "drain", "--wait", 1)
    assert done.returncode == 1
    assert "bound" in [each["name"] for each in json.loads(done.stdout)["stayed"]]
    wait_until(lambda: site.routers_of(mobile.id) == [2], what="the move")
    assert "drained" in router.findings() and router.http("/readyz")[0] == 503

    bound.serve("a/late", bound.take)
    bound.flush(HANG_SECONDS)
    site.await_known(2, "a/late", bound)
    assert mobile.request("a/late", b"x", timeout=HANG_SECONDS).data == b"x"
    assert site.routers_of(site.caller(1, 2).id) == [2]
    with pytest.raises(posthaste.NoAnswer):
        site.agent(R1, timeout=0.5)

    assert ctl(site, 1, "undrain").returncode == 0
    wait_until(lambda: site.routers_of(mobile.id) == [1], what="the failback")
    assert router.http("/readyz")[0] == 200


@pytest.mark.slow
def test_the_last_ready_router_keeps_serving(lab):
    site = started_site(lab, 2)
    assert ctl(site, 1, "drain").returncode == 0
    refused = ctl(site, 2, "drain")
    assert refused.returncode == 1 and "no other router is ready" in refused.stderr
    assert site.routers[2].http("/readyz")[0] == 200
    assert site.routers[2].stop() == 0
    wait_until(lambda: "drain_suspended" in site.routers[1].findings(), what="the suspension")
    assert "no other router is ready" in ctl(site, 1, "drain").stderr
    assert site.routers_of(site.caller(1).id) == [1]


def test_a_router_outside_a_cluster_refuses_to_drain(lab):
    site = Site(lab, {"cluster": None}, count=1)
    with pytest.raises(AdminError, match="in no cluster"):
        site.routers[1].start().command("drain")


@pytest.mark.virtual
def test_a_drained_router_gives_up_its_virtual_ip_until_undrain(lab):
    site = virtual_site(lab)
    assert site.routers[1].command("drain")["result"] == "drained"
    lab.clock.wait_until(lambda: site.masters() == [2], 2.0, "the handover")
    lab.clock.let_pass(10.0)
    assert site.masters() == [2]
    site.routers[1].command("undrain")
    site.await_cluster()


@pytest.mark.virtual
@pytest.mark.parametrize("count", [2, 3])
@pytest.mark.parametrize("way", ["drain", "cluster leave", "stop"])
def test_planned_absence_is_not_blamed_on_the_network(lab, count, way):
    site = virtual_site(lab, count)
    logged = {number: len(router.log_text()) for number, router in site.routers.items()}
    if way == "stop":
        assert site.routers[1].stop() == 0
    else:
        site.routers[1].command(*way.split())
    lab.clock.let_pass(30.0)
    for number, router in site.routers.items():
        log = router.log_text()[logged[number]:]
        assert " warning " not in log and not BLAME.search(log), log
        if router.running:
            health = router.command("check")
            assert health["status"] != "critical" and not BLAME.search(str(health["findings"]))
            assert health["ready"] == (number != 1)
