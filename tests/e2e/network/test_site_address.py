# SPDX-License-Identifier: BSD-3-Clause
"""Service addresses: agents get all frames from the address that they use, and BIRD
announces it."""
import signal
import socket

import pytest

from lab.laboratory import client, port
from lab.metrics import RISES, moving
from lab.namespaces import link, wait_until
from lab.routed_site import HOST, SECONDS, SERVICE, SERVICE6, RoutedSite, uplink_ends
from lab.site import Site
from lab.site_agent import SiteAgent
from lab.timing import HANG_SECONDS
from testkit.steady_cluster import PATH_TIMEOUT_MS

LINKS = ["10.1.0.1/24", "10.2.0.1/24", "fd00:1::1/64", "fd00:2::1/64"]
SERVICES = [f"{SERVICE}/32", f"{SERVICE6}/128"]
SLOW_BFD_MS = 1_000  # a busy machine must not end a session


def one_link(lab):
    """A router's namespace, and a host that reaches all addresses through the first ones."""
    space, host = lab.namespace("r"), lab.namespace("h")
    link(host, "eth0", space, "edge")
    space.sysctl(net__ipv6__conf__edge__disable_ipv6=1)
    host.address("eth0", "10.1.0.9/24", "fd00:1::9/64")
    for gateway in ("10.1.0.1", "fd00:1::1"):
        host.ip("route", "add", "default", "via", gateway)
    return space, host


def connected(lab, host, router, own=None):
    """A registered agent without a key, whose socket takes datagrams from one address only."""
    agent = lab.agent(host, own or ("fd00:1::9" if ":" in router else "10.1.0.9"), router)
    agent.socket.connect((router, client.PORT))
    agent.send_datagram = agent.socket.send
    agent.register(lease_ms=300_000, capabilities=["all/of-them"])
    return agent


def assert_all_are_reached(agents):
    for sender, receiver in zip(agents, agents[1:] + agents[:1]):
        sender.send(receiver.id, b"hello")
        assert receiver.receive(2.0).payload == b"hello"


def fast_frames(router):
    lines = router.command("show", "metrics")["text"].split("\n")
    return sum(int(line.split()[-1]) for line in lines
               if line.startswith("posthaste_port_fast_path_frames_total"))


@pytest.mark.parametrize("store", [True, False], ids=["store", "replace"])
def test_an_agent_gets_messages_from_the_address_that_it_uses(lab, store):
    space, host = one_link(lab)

    def sections(addresses):
        return [port("edge", "edge", addresses),
                *[("store", {"path": lab.folder / "store.db"})] * store]

    def agents_at(addresses):
        return [connected(lab, host, address.split("/")[0]) for address in addresses]
    router = lab.router("r", sections(LINKS), space).start()
    agents = agents_at(LINKS)
    router.configure(sections([*SERVICES, *reversed(LINKS)]))
    router.command("reload")
    agents += agents_at(SERVICES)
    before = fast_frames(router)
    assert_all_are_reached(agents)
    wait_until(lambda: fast_frames(router) == before + len(agents), what="all on the fast path")

    if store:
        router.kill()
        router.start()
    else:
        old = router.process
        router.start("--replace")
        assert old.wait(HANG_SECONDS) == 0
    assert_all_are_reached(agents)
    agents[0].send(client.capability_id("all/of-them"), b"to all", addressing=client.CAPABILITY_ALL)
    assert [agent.receive(2.0).payload for agent in agents[1:]] == [b"to all"] * (len(agents) - 1)


def test_routers_on_one_link_do_not_quarrel_about_a_service_address(lab):
    spaces = [lab.namespace(name) for name in "ab"]
    link(spaces[0], "edge", spaces[1], "edge")
    sections = [port("edge", "edge", ["10.1.0.1/24", *SERVICES])]
    routers = [lab.router(f"r{n}", sections, space).start() for n, space in enumerate(spaces)]
    routers[1].await_logged("also has the address 10.1.0.1")
    assert all(SERVICE not in router.log_text() and SERVICE6 not in router.log_text()
               for router in routers)


def routes_in(space):
    return space.run("ip", "route", "show", "table", 4747, check=False).stdout


def test_the_kernel_interface_follows_the_port_and_takes_only_bgp(lab):
    space, host = one_link(lab)
    space.ip("link", "set", "dev", "edge", "arp", "off")

    def sections(*addresses):
        return [port("edge", "edge", ["10.1.0.1/24", *addresses], kernel_interface="bgp0",
                     mac="02:00:00:00:00:01")]
    router = lab.router("r", sections(f"{SERVICE}/32"), space).start()
    wait_until(lambda: f"{SERVICE} dev bgp0" in routes_in(space), what="the route")
    offered = {"address": SERVICE, "port": "edge", "interface": "bgp0", "route": "offered",
               "bgp_age_ms": None}
    wait_until(lambda: router.command("show", "service-addresses") == [offered], what="the offer")
    with space.entered():
        servers = [socket.create_server(("0.0.0.0", number)) for number in (179, 22)]
    lab.closing += servers
    with moving(router, kernel_packets_total=RISES), host.entered():
        socket.create_connection(("10.1.0.1", 179), HANG_SECONDS).close()
        for closed in (("10.1.0.1", 22), (SERVICE, 179)):
            with pytest.raises(TimeoutError):
                socket.create_connection(closed, 0.2)
    wait_until(lambda: {"wrong_address", "wrong_protocol"} <= set(router.drops()), what="drops")

    router.configure(sections("10.255.0.2/32"))
    router.command("reload")
    wait_until(lambda: routes_in(space).split()[:1] == ["10.255.0.2"], what="the new route alone")
    assert "fe80" not in space.ip("address", "show", "bgp0").stdout
    space.ip("link", "delete", "bgp0")
    wait_until(lambda: "10.255.0.2" in routes_in(space), what="the interface is made again")
    wait_until(lambda: router.command("show", "service-addresses")[0]["route"] == "offered")
    with moving(router, "withdrawn", service_route=1):
        space.ip("link", "set", "dev", "edge", "down")
    space.set_up("edge")

    space.sysctl(net__ipv6__conf__bgp0__disable_ipv6=1)
    router.configure(sections("fd00:1::1/64"))
    router.command("reload")
    router.await_logged("interface bgp0: cannot add the address fd00:1::1/64")
    assert "kernel_interface_fails" in [row["code"] for row in router.command("check")["findings"]]

    assert router.stop() == 0
    space.ip("link", "add", "bgp0", "type", "bridge")
    refused = router.run("--check")
    assert refused.returncode == 2 and "has an interface bgp0 already" in refused.stderr


@pytest.mark.slow
def test_a_router_that_is_cut_off_withdraws_its_route(lab):
    site = Site(lab, {"port fabric": {"path_timeout_ms": PATH_TIMEOUT_MS}})
    site.configure(1, {"port edge": {"addresses": ["10.7.0.1/24", f"{SERVICE}/32"],
                                     "kernel_interface": "bgp0"}})
    space = site.start().routers[1].namespace
    wait_until(lambda: routes_in(space).split()[-2:] == ["metric", "100"], what="the route")
    with site.faults.cut(1, "fabric"):
        wait_until(lambda: not routes_in(space), what="the withdrawal")
        assert site.routers[1].command("show", "service-addresses")[0]["route"] == "withdrawn"
    wait_until(lambda: "metric 100 " in routes_in(space), what="the route is back")
    site.routers[1].command("drain")
    wait_until(lambda: not routes_in(space), what="the withdrawal for a drain")


@pytest.mark.slow
def test_bird_leads_agents_to_the_routers_that_are_ready(lab):
    site = RoutedSite(lab, SLOW_BFD_MS).start()
    first, second = site.routers.values()
    asker = site.agent_at(2)
    providers = [site.agent_at(1, address).echo() for address in (SERVICE, SERVICE6)]

    def assert_served():
        for provider in providers:
            asker.reaches(provider.id, SECONDS)
    assert_served()
    assert all(row["route"] == "offered" and row["bgp_age_ms"] is not None
               for row in first.command("show", "service-addresses"))

    index = first.namespace.ip("-o", "link", "show", "bgp0").stdout.split(":")[0]
    old = first.process
    first.start("--replace")
    assert old.wait(20) == 0
    assert first.namespace.ip("-o", "link", "show", "bgp0").stdout.split(":")[0] == index
    assert_served()

    site.switch.ip("link", "set", "dev", "r1up0", "down")
    wait_until(lambda: uplink_ends(1, 0)["router"][0] not in site.next_hops(), SECONDS, "no route")
    assert_served()
    site.switch.set_up("r1up0")
    site.await_routes(1, 2)

    # Without a fabric and a management network, the router cannot know who is better off.
    cut = site.bridges.add_filter('iifname "f1"', 'iifname "m1"')
    wait_until(lambda: "65101 65101" in site.switch_bird.ask("show", "route", "all"), SECONDS,
               "a last resort", 0.1)
    site.bridges.remove_filter(cut)
    wait_until(lambda: "65101 65101" not in site.switch_bird.ask("show", "route", "all"), SECONDS,
               "no last resort", 0.1)

    site.await_routes(1, 2)
    keyless = connected(lab, site.host, SERVICE, HOST)
    leaving, staying = (first, second) if str(keyless.id) in first.agents() else (second, first)
    leaving.signal(signal.SIGTERM)
    assert leaving.wait() == 0
    site.await_routes(int(staying.name[1]))
    keyless.register()
    assert_served()

    leaving.start()
    site.await_routes(1, 2)
    staying.kill()
    site.await_routes(int(leaving.name[1]))
    assert_served()


def test_an_idle_agent_is_told_at_once_that_its_router_stops(lab):
    space, host = one_link(lab)
    router = lab.router("r", [port("edge", "edge", ["10.1.0.1/24", *SERVICES])], space).start()
    agent = SiteAgent(SERVICE)
    with host.entered():
        agent.open(HANG_SECONDS)
    capture = host.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_UDP)
    lab.closing.append(capture)
    capture.settimeout(HANG_SECONDS)
    assert router.stop() == 0
    agent.abandon()
    while b"send a heartbeat" not in (packet := capture.recv(2_000)):
        pass
    assert socket.inet_ntoa(packet[12:16]) == SERVICE
