# SPDX-License-Identifier: BSD-3-Clause
"""Isolated tenants offer one name, and neither affects where the other's messages go."""
import pytest

import posthaste
from e2e.cluster.socket_site import SocketSite, gather, publish
from lab.keyed import KeyedAgent, Prover
from lab.namespaces import wait_until
from lab.site import R2

pytestmark = pytest.mark.slow

NAME = "search"
MANY = 2_100  # more than one reply to a query passes over
SHARING = {"agents": {"agents_max": 2 * MANY}, "cluster": {"claims_max": 4 * MANY},
           **{f"tenant {tenant}": {"capabilities": None, "ids": None} for tenant in "ab"}}


def test_a_tenant_keeps_its_conversations_and_lists_while_another_scales(lab):
    site = SocketSite(lab, 2, changes=SHARING).start()
    own = [site.provider(number, NAME) for number in (1, 1, 2, 2)]
    site.await_known(1, NAME, *own)
    caller = site.caller(1)

    def places():
        """A new caller each time, so that only the routers choose."""
        fresh = site.caller(1)
        return [fresh.request(NAME, conversation=1_000 + number, strategy=strategy).source
                for strategy in ("sticky", "weighted") for number in range(100)]

    def providers_at(number):
        return site.routers[number].command("show", "capabilities")["providers"]

    before = places()
    assert set(before) == {provider.id for provider in own}
    host, secret = site.host(2), site.secret_files["b"].read_text().strip()
    for first, count in ((0, 4), (4, MANY)):
        for number in range(first, count):
            with host.udp("10.7.0.12", 10_000 + number) as link:
                KeyedAgent(R2, link, Prover(secret)).register(capabilities=[NAME], lease_ms=600_000)
        wait_until(lambda count=count: providers_at(1) == len(own) + count)
        assert places() == before
        assert gather(caller, NAME) == {each.agent for each in caller.providers(NAME)} == {*before}
        publish(caller, NAME, b"news")
    wait_until(lambda: all(provider.received.count(b"news") == 2 for provider in own))


def test_a_tenant_s_double_star_covers_names_at_any_depth(lab):
    site = SocketSite(lab, 1, changes={"tenant a": {"capabilities": "shop/**"}}).start()
    provider = site.provider(1, "shop/cart/add", "shop/orders/**")
    assert site.caller(1).request("shop/orders/eu/place", b"x").source == provider.id
    with pytest.raises(posthaste.Refused):
        site.provider(1, "shops/cart")
