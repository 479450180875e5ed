# SPDX-License-Identifier: BSD-3-Clause
"""Limits are shown and logged, and answers that take several cycles are whole."""
import json
import pathlib
import re
import uuid

import pytest

from lab.cluster import Cluster
from lab.laboratory import port, program
from lab.namespaces import link, run, wait_until

MANUAL = pathlib.Path(__file__).resolve().parents[3] / "tools/docs/reference/reasons.md"


@pytest.fixture(name="start")
def start_router(lab):
    """Starts a router with an edge port and a fabric port, each with a host behind it."""
    space = lab.namespace("west")
    for name in ("edge", "fabric"):
        link(lab.namespace(name), "eth0", space, name)

    def start(*sections):
        return lab.router("west", [port("edge", "edge", ["10.1.0.1/16"]),
                                   port("fabric", "fabric", ["10.2.0.1/16"], path_timeout_ms=0),
                                   *sections], space).start()
    return start


def limits(router):
    return {row["limit"]: row for row in router.command("show", "limits")}


def address(network, number):
    return f"10.{network}.{1 + number // 200}.{1 + number % 200}"


def static_agents(count, **keys):
    return [(f"agent {uuid.uuid4()}", {"port": "edge", "address": address(1, number), **keys})
            for number in range(count)]


def test_each_limit_of_a_cluster_has_a_gauge_and_a_row_in_the_manual(lab):
    cluster = Cluster(lab, 1)
    cluster.start()
    router = cluster.routers[1]
    metrics = router.http("/metrics")[1]
    gauges = set(re.findall(r'^posthaste_limit_capacity\{limit="(.+)"', metrics, re.M))
    assert gauges == set(limits(router))
    tables = dict(re.findall(r'^posthaste_table_capacity\{table="(.+)"\} (\d+)', metrics, re.M))
    assert tables.keys() | gauges == set(re.findall(r"^\| \*(.+?)\* \|", MANUAL.read_text(), re.M))
    assert f"claims_max = {tables['claims']}\n" in router.command("show", "config")["text"]


def test_hosts_that_fill_the_neighbour_table_are_no_finding(lab, start):
    router = start(("neighbours", {"neighbours_max": 16}))
    host = lab.namespaces["edge"]
    for number in range(17):
        host.address("eth0", f"{address(1, number)}/16")
        lab.agent(host, address(1, number), "10.1.0.1", uuid.uuid4()).register()
    row = limits(router)["known hosts"]
    assert (row["used"], row["capacity"]) == (16, 16) and row["refused"] > 0
    assert router.findings() == {}


def test_a_path_without_room_is_logged_and_comes_with_a_larger_table(start):
    routers = [(f"router r{number}", {"address": address(2, number)}) for number in range(16)]
    routers[-1][1]["second_address"] = address(2, 99)
    router = start(("neighbours", {"neighbours_max": 16}), *routers)
    router.await_logged('the limit "next hops" is reached: 16 ([neighbours] neighbours_max)')
    assert "table_full" in router.findings()
    router.configure([*router.sections, ("neighbours", {"neighbours_max": 32})])
    router.command("reload")
    assert len(router.command("show", "paths")) == 17
    assert "table_full" not in router.findings()


def test_a_configuration_that_is_longer_than_an_answer_is_shown(start, build):
    agents = [(f"agent {uuid.uuid4()}", {"port": "edge", "address": address(1, 0), "udp_port": udp,
                                         "name": f"{udp:060}"})
              for udp in range(1, 30_001)]
    router = start(("agents", {"agents_max": 30_000}), *agents)
    shown = run(program(build, "posthastectl"), "--socket", router.socket, "--timeout", 60,
                "show", "config").stdout
    assert len(shown) > 4 << 20 and shown.count("\n[agent ") == 30_000


def test_long_answers_are_whole_on_the_socket_and_over_http(start):
    agents = static_agents(450)
    routers = [(f"router r{number}", {"address": address(2, number)}) for number in range(150)]
    routes = [(f"route {uuid.uuid4()}", {"router": "r7"}) for _ in range(250)]
    router = start(("agents", {"agents_max": 2000}), *agents, *routers, *routes)
    for what, count in (("agents", 450), ("routes", 250), ("neighbours", 600)):
        for page in (router.command("show", what, limit=1000),
                     json.loads(router.http(f"/show/{what}?limit=1000")[1])):
            assert (len(page[what]), page["total"], page["next"]) == (count, count, None)
    first = router.command("show", "neighbours", port="fabric", limit=120)
    rest = router.command("show", "neighbours", port="fabric", after=first["next"])
    assert [row["address"] for row in first["neighbours"] + rest["neighbours"]] == [
        keys["address"] for _, keys in routers]
    assert len(router.command("show", "routers")) == 150
    assert router.command("show", "config")["text"].count("\n[agent ") == 450
    for text in (router.http("/metrics")[1], router.command("show", "metrics")["text"]):
        assert text.count("\nposthaste_path_up{") == 150 and text.endswith("\n# EOF\n")
    assert len(router.command("check")["findings"]) >= 150, "none of the routers answers"


def test_a_reload_changes_only_the_sections_that_differ(start):
    agents = static_agents(1500, mac="02:00:00:00:00:02")
    routes = [(f"route {uuid.uuid4()}", {"router": "east"}) for _ in range(100)]
    router = start(("agents", {"agents_max": 1600}), ("router east", {"address": address(2, 0)}),
                   *agents, *routes)

    def version():
        return router.command("show", "version")["routing_table_version"]
    wait_until(lambda: router.command("show", "memory")["routes"]["used"] == 1600,
               what="all agents have a route")
    before = version()
    assert router.command("reload")["changes"] == []
    assert version() == before

    added = static_agents(1, mac="02:00:00:00:00:03")
    router.configure([row for row in router.sections if row[0] != agents[0][0]] + added)
    assert router.command("reload")["changes"] == [f"[{agents[0][0]}] removed",
                                                   f"[{added[0][0]}] added"]
    assert 0 < version() - before < 10
    assert router.command("show", "agent", added[0][0].split()[1])["mac"] == "02:00:00:00:00:03"
