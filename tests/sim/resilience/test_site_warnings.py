# SPDX-License-Identifier: BSD-3-Clause
"""`check` warns of conditions that do no harm yet, or only to some agents."""
import pytest

from lab.metrics import moving
from lab.site import GATEWAY, R2


def warning_routers(site, code, seconds):
    """The routers that report the finding at some time in the next seconds."""
    found = set()
    for _ in range(seconds):
        site.lab.clock.let_pass(1)
        found |= {number for number, router in site.routers.items()
                  if router.running and code in router.findings()}
    return found


def set_seeds(site, number, *seeds):
    site.configure(number, {"cluster": {"seeds": [f"10.9.0.{seed}" for seed in seeds]}})


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_a_router_warns_while_none_of_its_seeds_is_alive(opened_site, end):
    site, _ = opened_site
    set_seeds(site, 2, 1)
    set_seeds(site, 3, 1, 3)
    site.start()
    with getattr(site.faults, end)(1):
        assert warning_routers(site, "no_live_seed", 25) == {2}
        assert site.routers[2].command("check")["ready"]
    site.lab.clock.let_pass(2)
    assert not warning_routers(site, "no_live_seed", 2)


def test_a_gateway_that_does_not_exist_is_reported_within_thirty_seconds(opened_site):
    site, _ = opened_site
    site.configure(2, {"port edge": {"gateway": "10.7.0.253"}})
    site.configure(3, {"port edge": {"routes": f"10.8.0.0/16 via {GATEWAY} 10.7.0.252"}})
    began = site.lab.clock.now()
    site.start()
    assert not warning_routers(site, "gateway_silent", 15)
    site.lab.clock.let_pass(began + 29 - site.lab.clock.now())
    assert warning_routers(site, "gateway_silent", 1) == {2, 3}
    for number, gateway in ((2, "10.7.0.253"), (3, "10.7.0.252")):
        checked = site.routers[number].command("check")
        found, = checked["findings"]
        assert checked["ready"] and f"port edge: gateway {gateway} does not" in found["text"]
        assert site.routers[number].log_text().count("does not answer") == 1
    site.configure(2, {"port edge": {"gateway": GATEWAY}})
    site.routers[2].command("reload")
    site.lab.clock.let_pass(1)
    assert warning_routers(site, "gateway_silent", 30) == {3}


@pytest.mark.parametrize("fault", ["cannot_hear", "cannot_send"])
def test_a_port_that_works_one_way_only_loses_its_gateway(opened_site, fault):
    site, _ = opened_site
    site.start()
    assert not warning_routers(site, "gateway_silent", 60), "the network is only quiet"
    with moving(site.routers[3], "edge", port_silent_gateways=1):
        broken = getattr(site.faults, fault)(3, "edge")
        assert warning_routers(site, "gateway_silent", 29) == {3}
    broken.undo()
    site.lab.clock.let_pass(2)
    assert not warning_routers(site, "gateway_silent", 2)
    assert "answers again" in site.routers[3].log_text()


def test_a_port_without_a_link_does_not_blame_its_gateway(opened_site):
    site, _ = opened_site
    site.start()
    site.switch.set_port("e3", "down")
    assert not warning_routers(site, "gateway_silent", 60)
    assert "port_down" in site.routers[3].findings()
    site.switch.set_port("e3", "up")
    assert not warning_routers(site, "gateway_silent", 30)


def test_a_reload_raises_and_clears_the_warning_about_seeds(opened_site):
    site, _ = opened_site
    site.start()
    with site.faults.reconfigure({"cluster": {"seeds": "10.9.0.99"}}, 2):
        assert warning_routers(site, "no_live_seed", 15) == {2}
    site.lab.clock.let_pass(1)
    assert not warning_routers(site, "no_live_seed", 2)


def test_a_rolling_restart_with_one_seed_raises_no_warning(opened_site):
    site, _ = opened_site
    for number in site.numbers:
        set_seeds(site, number, 1)
    site.start()
    for number in site.numbers:
        with site.faults.stop(number):
            assert not warning_routers(site, "no_live_seed", 8)
        assert not warning_routers(site, "no_live_seed", 8)


def test_a_router_that_is_alone_does_not_also_warn_about_seeds(opened_site):
    site, _ = opened_site
    router = site.routers[1].start()
    assert not warning_routers(site, "no_live_seed", 15)
    assert "router_alone" in router.findings()


@pytest.mark.parametrize("skew, warning", [(30, set()), (120, {1, 3}), (3_600, {1, 3})])
def test_routers_warn_of_a_claim_from_the_future(opened_site, skew, warning):
    site, agents = opened_site
    site.lab.namespaces["r2"].set(wall_error=skew)
    site.start()
    agents.guest("agent", R2).opened()
    assert warning_routers(site, "clock_skew", 3) == warning
    for number in warning:
        assert "a claim of router r2" in str(site.routers[number].command("check"))
    with site.faults.stop(2):
        site.lab.namespaces["r2"].set(wall_error=0)
    agents.clock.let_pass(5)
    assert not warning_routers(site, "clock_skew", 2)
