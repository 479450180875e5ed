# SPDX-License-Identifier: BSD-3-Clause
"""Two routers of configs/routed-rack.ini, each with the BIRD of configs/bird/bird.conf."""
import json
import re

import pytest

from e2e.manual.test_configs import Example
from lab.laboratory import program
from lab.namespaces import link, run, wait_until
from lab.routed import stream_through
from lab.routed_site import SERVICE, Bird
from lab.site_agent import SiteAgent
from testkit.page import MANUAL, code_blocks

SLOW_BFD = {"300 ms": "3000 ms"}  # for a busy machine


def start_router(lab, number, switch):
    """One Linux router stands for both switches."""
    space = lab.namespace(f"r{number}")
    space.disable_ipv6()
    first = 2 * number - 2  # of its /31 on each link
    for index, network in enumerate(("10.1.0", "10.1.1", "10.100.0", "10.101.0"), 1):
        link(space, f"eth{index}", switch, f"r{number}eth{index}")
        space.ip("link", "set", "dev", f"eth{index}", "arp", "off")
        switch.address(f"r{number}eth{index}", f"{network}.{first}/31")
    link(space, "management", switch, f"r{number}m")
    switch.ip("link", "set", f"r{number}m", "master", "management")
    space.address("management", f"192.168.10.1{number}/24")

    router = Example(lab, "routed-rack", space)
    text = router.ini.read_text(encoding="utf-8")
    text = re.sub(r"(10\.(?:1|100|101)\.[01])\.([01])(?=/31|\n)",
                  lambda found: f"{found[1]}.{int(found[2]) + first}", text)
    text = text.replace("address = 192.168.10.11", f"address = 192.168.10.1{number}")
    router.name = f"rack{number}"
    router.ini, router.log, router.socket = (lab.folder / f"{router.name}.{end}"
                                             for end in ("ini", "log", "sock"))
    router.ini.write_text(text.replace("routed-rack", router.name), encoding="utf-8")
    Bird(lab, space, "bird.conf", {
        "router id 10.1.0.1": f"router id 10.1.0.{first + 1}", **SLOW_BFD,
        **{f"neighbor 10.1.{uplink}.0 as SWITCH_AS;":
           f"neighbor 10.1.{uplink}.{first} as SWITCH_AS; hold time 30;" for uplink in (0, 1)}})
    return router.launch()


def check_as_the_manual_says(lab, router):
    commands = code_blocks(MANUAL / "network.md", "a-service-address-by-bgp")[1]
    bird = lab.folder / f"bird-{router.namespace.name}.ctl"
    return run("sh", "-ec", commands.replace("birdc", f"birdc -s {bird}").replace(
        "posthastectl", f"'{program(lab.build, 'posthastectl')}' --socket {router.socket}")).stdout


@pytest.mark.slow
def test_the_routed_rack_outlives_the_loss_of_a_switch_at_one_router(lab):
    switch, host = lab.namespace("switch"), lab.namespace("host")
    switch.sysctl(net__ipv4__ip_forward=1, net__ipv4__fib_multipath_hash_policy=1,
                  net__ipv4__conf__all__rp_filter=0, net__ipv4__conf__default__rp_filter=0)
    switch.ip("link", "add", "management", "up", "type", "bridge")
    link(host, "eth0", switch, "host")
    host.address("eth0", "10.8.0.2/24")
    switch.address("host", "10.8.0.1/24")
    host.ip("route", "add", "default", "via", "10.8.0.1")
    routers = [start_router(lab, number, switch) for number in (1, 2)]
    Bird(lab, switch, "switch.conf", SLOW_BFD)
    for router in routers:
        router.await_ready()
        wait_until(lambda command=router.command: [
            row["state"] for row in command("show", "paths") if row["in_use"]] == ["up", "up"],
            30.0, f"{router.name} has two paths")
    wait_until(lambda: any(len(route.get("nexthops", [])) == 4 for route in json.loads(
        switch.ip("-j", "route", "show", SERVICE).stdout)), 60.0, "four next hops", 0.1)
    shown = check_as_the_manual_says(lab, routers[0])
    assert "offered" in shown and "Established" in shown

    def agent_at(router, port):
        for _ in range(100):
            with host.entered():
                agent = SiteAgent(SERVICE)
                agent.open(30.0)
            if router.agents().get(str(agent.id), {}).get("port") == port:
                lab.closing.append(agent)
                return agent
            agent.close()
        raise AssertionError(f"the switch leads no agent to {router.name}")

    def lose_first_switch():
        for index in (1, 3):
            switch.ip("link", "set", f"r2eth{index}", "down")
    stream = stream_through(agent_at(routers[0], "uplink0"), agent_at(routers[1], "uplink0"),
                            lose_first_switch)
    assert stream.is_whole
