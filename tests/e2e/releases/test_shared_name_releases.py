# SPDX-License-Identifier: BSD-3-Clause
"""The releases choose differently on a name that isolated tenants share. A request whose ACK is
lost while a router is upgraded is therefore retransmitted to another provider, and must not run
there."""
import collections
import concurrent.futures

import pytest

from e2e.cluster.socket_site import SocketSite
from lab.laboratory import program
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS

pytestmark = pytest.mark.slow

NAME = "search"
REQUESTS = 12  # for each upgraded router
# Both releases read these alike.
SHARING = {"port edge": {"identity": "token", "source_check": "tag"},
           **{f"tenant {tenant}": {"capabilities": None, "accept_from": tenant} for tenant in "ab"}}
MESSAGES_TO_CALLER = "ip daddr 10.7.0.12 meta l4proto udp @th,88,8 1"


# A list of 30 providers takes several pages, so the caller asks for the router's possible choices.
@pytest.mark.parametrize("each", [2, 15])
def test_a_shared_name_runs_no_request_twice_in_a_rolling_upgrade(lab, earlier_build, each):
    site = SocketSite(lab, 2, changes=SHARING)
    for router in site.routers.values():
        router.binary = program(earlier_build, "posthaste")
    site.start()
    own, others = ([site.provider(number, NAME, tenant=tenant)
                    for number in site.routers for _ in range(each)] for tenant in "ab")
    for number in site.routers:
        site.await_known(number, NAME, *own, *others)
    caller = site.caller(1, host=site.host(2))

    def runs():
        return collections.Counter(data for provider in own for data in provider.received)

    for number in (2, 1):
        words = [b"%d of r%d" % (request, number) for request in range(REQUESTS)]
        with concurrent.futures.ThreadPoolExecutor(REQUESTS) as pool:
            with site.faults.drop(MESSAGES_TO_CALLER):
                replies = [pool.submit(caller.request, NAME, word, timeout=HANG_SECONDS)
                           for word in words]
                wait_until(lambda words=words: sum(word in runs() for word in words) >= 4)
                site.routers[number].binary = program(lab.build, "posthaste")
                site.faults.replace(number)
                site.await_cluster()
            assert [reply.result().data for reply in replies] == words
    assert set(runs().values()) == {1}
    assert not any(provider.received for provider in others)
