# SPDX-License-Identifier: BSD-3-Clause
"""Each metric moves with its cause. Those that need a real kernel are in the tests of e2e/."""
import ast
import dataclasses
import pathlib
import signal
import struct

import pytest

from lab.laboratory import client
from lab.metrics import FALLS, RISES, moving
from lab.site import FORBIDDEN, R1, R2, TENANTS, new_id
from sim.sites.agents import Traffic
from sim.sites.in_tests import virtual_laboratory
from sim.sites.run import opened
from sim.sites.scenario import Scenario
from sim.sites.virtual_site import VirtualSite

TESTS = pathlib.Path(__file__).resolve().parents[2]
OPEN = {"port edge": {"identity": "open", "shared_address": None, "shared_address_priority": None,
                      "gateway": None},
        "cluster": {"routers_max": 4},
        **{f"tenant {name}": {"accept_from": "@anyone", "exclusive": False} for name in TENANTS}}
ETHERNET_IP_UDP = 42


def test_each_metric_has_a_test():
    texts = [path.read_text() for path in TESTS.rglob("test_*.py")]
    moved = {keyword.arg for text in texts if "moving(" in text
             for call in ast.walk(ast.parse(text))
             if isinstance(call, ast.Call) and ast.unparse(call.func) == "moving"
             for keyword in call.keywords}
    names = {line.split()[0].removeprefix("posthaste_")
             for line in (TESTS / "golden/metrics.txt").read_text().splitlines()}
    assert names - moved == {"version"}  # a constant


class Lone:
    """One router whose port has only the frames of a test."""

    def __init__(self, lab):
        self.lab, self.site = lab, VirtualSite(lab, OPEN, 1).start()
        self.router = self.site.routers[1]
        self.one, self.other = self.agent(), self.agent(capabilities=["work"])
        lab.clock.let_pass(5)

    def agent(self, id=None, **options):
        made = self.lab.agent(self.site.host(), "10.7.0.11", R1, id)
        made.register(**{"lease_ms": 600_000, **options})
        return made

    def reload(self, changes):
        self.site.faults.reconfigure(changes, 1)

    def restart(self, changes):
        with self.site.faults.stop(1):
            self.site.configure(1, changes)

    def send(self, count=1, data=bytes(100)):
        for _ in range(count):
            self.one.send(self.other.id, data)
            self.lab.clock.let_pass(0.002)

    def send_fragments(self, messages, index):
        for number in range(messages):
            self.one.send(self.other.id, bytes(1_300), conversation=number + 1,
                          flags=client.EXTENDED | client.FRAGMENT,
                          tlvs=[(2, struct.pack("!HH", index, 9))])
            self.lab.clock.let_pass(0.000_1)

    def set_card(self, **settings):
        self.router.namespace.set_interface("edge", **settings)


@pytest.fixture(name="lone")
def lone_router(build):
    with virtual_laboratory(build) as lab:
        yield Lone(lab)


@pytest.fixture(name="whole")
def site_its_first_router_and_its_agents(build):
    scenario = dataclasses.replace(Scenario(), route_table=False, reply_permissions=4_096)
    with opened(build, 1, scenario) as (site, agents):
        site.start().lab.clock.let_pass(3)
        yield site, site.routers[1], agents


def test_frames(lone):
    size = ETHERNET_IP_UDP + client.HEADER_BYTES + 100
    lone.reload({"policy passwords": None})
    with moving(lone.router, port_received_frames_total=5, port_received_bytes_total=5 * size,
                port_transmitted_frames_total=3, port_transmitted_bytes_total=3 * size,
                messages_total=3, port_dropped_frames_total=2, port_punted_frames_total=0,
                lookups_total=RISES, lookup_duration_seconds=RISES, uptime_seconds=RISES):
        lone.send(3)
        for _ in range(2):
            lone.one.send_datagram(bytes(size - ETHERNET_IP_UDP))
    with moving(lone.router, port_fast_path_frames_total=4, port_slow_path_frames_total=0):
        lone.send(4)
    with moving(lone.router, port_slow_path_frames_total=1, port_fast_path_share=FALLS,
                multicast_messages_total=1, anycast_messages_total=0):
        lone.one.call("work", to_all=True)
    with moving(lone.router, "weighted", anycast_messages_total=1):
        lone.one.call("work", strategy="weighted")


def test_providers_that_leave_faster_than_their_list_is_built(lone):
    keys = {"port": "edge", "address": "10.7.0.11", "capabilities": "work"}
    many = {f"agent {new_id()}": keys for _ in range(3_000)}
    lone.restart({"cluster": None, "agents": {"agents_max": 4_000},
                  "capabilities": {"providers_max": 4_000}, **many})
    lone.router.namespace.set(spare_thread_delay=0.2)
    with moving(lone.router, provider_failovers_total=RISES):
        lone.site.configure(1, dict.fromkeys([*many][:2_000]))
        lone.router.signal(signal.SIGHUP)
        for number in range(1, 1_000):
            lone.one.call("work", conversation=number)
            lone.lab.clock.let_pass(0.001)


def test_registrations(lone):
    with moving(lone.router, registrations_total=1, port_agents=1, port_punted_frames_total=1,
                agents_without_token=1, deregistrations_total=0, table_entries=RISES):
        third = lone.agent()
    with moving(lone.router, idle_heartbeat_seconds=2):
        lone.reload({"agents": {"heartbeats_per_second": 1}})
    with moving(lone.router, registrations_total=0, port_agents=-1, deregistrations_total=1):
        third.deregister()
    with moving(lone.router, refused_requests_total=1, refusals_total=1, id_conflicts_total=0):
        pytest.raises(client.Refused, lone.agent, new_id("a"))
    with moving(lone.router, "a", foreign_offers=1):
        lone.agent(capabilities=["a/work"])
        lone.reload({"tenant a": {"exclusive": True, "enforce": False}})


def test_sizes(lone):
    with moving(lone.router, table_capacity=RISES, access_ways_back_max=RISES, ring_capacity=0,
                route_cache_capacity=RISES):
        lone.restart({"agents": {"agents_max": 40_000}, "tenant a": {"accept_from": "b"}})
    with moving(lone.router, ring_capacity=RISES, pool_buffers=RISES, limit_capacity=RISES):
        lone.restart({"dataplane": {"punt_ring": 1_024}})
    with moving(lone.router, "known hosts", limit_used=1):
        lone.lab.agent(lone.site.host(2), "10.7.0.12", R1).register()
    with moving(lone.router, "error answers per second", limit_refusals_total=RISES):
        lone.reload({"port edge": {"error_rate": 10}})
        for _ in range(100):
            lone.one.send(new_id(), want_error=True)


def test_a_card_that_fails(lone):
    with moving(lone.router, port_receive_errors_total=1, port_transmit_errors_total=2,
                port_buffer_failures_total=3, port_missed_frames_total=0):
        lone.set_card(receive_errors=1, transmit_errors=2, buffer_failures=3)
    with moving(lone.router, port_missed_frames_total=300 - 256), lone.site.faults.pause(1):
        lone.send(300)
    with moving(lone.router, port_backlog_frames=7, pool_buffers_in_use=7):
        lone.set_card(cannot_transmit=True)
        lone.send(7)
    with moving(lone.router, port_backlog_frames=-7, port_discarded_frames_total=7, port_up=-1):
        lone.site.faults.link_down("e1")


def test_a_worker_that_hangs(whole):
    _, router, _ = whole
    with moving(router, worker_stalled=1, ready=-1, ring_entries=RISES):
        router.namespace.set_interface("edge", driver_hangs=True)


def test_a_refused_reload_and_little_memory(lone):
    with moving(lone.router, reload_failed=1, health_findings=1, memory_low=0):
        lone.site.configure(1, {"agents": {"agents_max": 5}})
        lone.router.signal(signal.SIGHUP)
    with moving(lone.router, memory_low=1):
        lone.router.namespace.set(available_kb=1_000)


def test_policies(lone):
    with moving(lone.router, "passwords", policy_matches_total=2):
        lone.send(2, FORBIDDEN)
    lone.reload({"policies": {"messages_mb": 1}, "policy passwords": {"action": "count"}})
    with moving(lone.router, policy_open_messages=3, policy_message_bytes=RISES,
                policy_evicted_messages_total=0, policy_unexamined_fragments_total=0):
        lone.send_fragments(3, 0)
    with moving(lone.router, policy_evicted_messages_total=RISES,
                policy_unexamined_fragments_total=RISES):
        for _ in range(2):
            lone.send_fragments(1_000, 1)
            lone.lab.clock.let_pass(5)


@pytest.mark.parametrize("enforce", [True, False])
@pytest.mark.parametrize("section", ["port edge", "tenant a"])
def test_rate_limits(whole, section, enforce):
    def only(*case):
        return RISES if case == (section, enforce) else 0
    site, router, agents = whole
    site.faults.reconfigure({section: {"agent_messages_per_second": 5, "enforce": enforce}}, 1)
    with moving(router, rate_limited_agents=1, port_rate_refused_total=only("port edge", True),
                port_rate_counted_total=only("port edge", False),
                tenant_rate_refused_total=only("tenant a", True),
                tenant_rate_counted_total=only("tenant a", False)):
        agents.guest("fast", R1).add(Traffic("ping", [agents.guest("other", R1).name], 0.01))


def test_tenants_and_their_secrets(whole):
    site, router, agents = whole
    with (moving(router, "a", tenant_agents=1, secret_agents=1, tenant_places=2),
          moving(router, cookies_total=1, agents_without_token=0)):
        first = agents.guest("first", R1, capability="a/work")
    with moving(router, id_conflicts_total=RISES), moving(router, id_contests=1):
        agents.launch(first.name, key_file=site.lab.folder / "other.key")
    first.process.send_signal(signal.SIGSTOP)
    with (moving(router, revoked_agents_total=1, tenant_agents=-1),
          moving(router, stale_secret_agents=1, ended_session_keys_total=1)):
        site.faults.lack_secret(1)


def test_many_keys_at_once(whole):
    _, router, agents = whole
    router.namespace.set(spare_thread_delay=0.3)
    with moving(router, waiting_signatures=RISES):
        guests = [agents.guest("one", R1) for _ in range(40)]
    router.namespace.set(spare_thread_delay=0)
    guests[0].opened().kill()
    with moving(router, signatures_total=RISES):
        agents.launch(guests[0].name)


def test_access_rules(whole):
    site, router, agents = whole
    b, c = (agents.guest(tenant, R1, tenant=tenant).opened() for tenant in "bc")
    with (moving(router, "c", access_refused_to_frames_total=1, access_refused_from_frames_total=0),
          moving(router, "b", access_refused_from_frames_total=1)):
        b.call("request", c.name)
    with moving(router, access_ways_back=RISES, access_ways_back_replaced_total=0):
        c.call("request", b.name)
    site.faults.reconfigure({"tenant c": {"enforce": False}}, 1)
    with (moving(router, "c", access_would_refuse_to_frames_total=1),
          moving(router, "b", access_would_refuse_from_frames_total=1,
                 access_refused_from_frames_total=0)):
        b.call("request", c.name)


def test_too_many_ways_back(whole):
    site, router, agents = whole
    site.faults.reconfigure({"port edge": {"identity": "open", "source_check": "tag"}}, 1)
    caller = agents.guest("caller", R1, tenant="c")
    site.secret_files["d"] = ""
    stranger = agents.guest("stranger", R1, tenant="d").opened()
    assert "reply_permissions_evicted" not in router.findings()
    with moving(router, access_ways_back_replaced_total=RISES,
                access_reply_permissions_evicted_young_total=RISES):
        caller.add(Traffic("request", [stranger.name], 0.02, burst=50))
    site.lab.clock.let_pass(2)
    assert "[agents] reply_permissions_max" in router.findings()["reply_permissions_evicted"]
    caller.kill()
    site.lab.clock.let_pass(65)
    assert "reply_permissions_evicted" not in router.findings()


def test_lookups(whole):
    _, router, agents = whole
    caller, far, absent = agents.guest("caller", R1), agents.guest("far", R2), agents.guest("gone")
    absent.kill()
    agents.clock.let_pass(1)
    with moving(router, route_cache_entries=RISES, discovery_requests_total=0), moving(
            router, "rte_hash", lookup_step_ids_total=RISES, lookup_step_hits_total=RISES,
            lookup_step_duration_seconds=RISES):
        caller.add(Traffic("ping", [far.name], 0.01, turns=100))
    with (moving(router, discovery_requests_total=RISES),
          moving(router, "other_routers", lookup_step_ids_total=RISES, lookup_step_hits_total=0)):
        caller.call("request", absent.name)


def test_paths(whole):
    site, router, _ = whole
    with moving(router, "r2", peer_path_mtu_bytes=-100, path_answers_total=RISES):
        site.faults.path_mtu(1400)
    with moving(router, "r3", peer_path_down=1, peer_detour=1, peer_paths_in_use=-1, path_up=-1,
                path_in_use=-1):
        site.faults.cut_between(1, 3)
    with moving(router, "r3", path_tests_total=RISES, path_answers_total=0):
        site.lab.clock.let_pass(1)


@pytest.mark.parametrize("mtu", [1_400, 500])
def test_a_narrow_gateway(whole, mtu):
    site, router, agents = whole
    hidden = agents.guest("hidden", R1, host=0).opened()
    with moving(router, hosts_with_smaller_mtu=int(mtu > 576),
                mtu_reports_ignored_total=0 if mtu > 576 else RISES):
        site.faults.gateway_mtu(mtu)
        agents.guest("caller", R1).call("request", hidden.name, 1_380)


def test_a_master_that_fails(whole):
    site, _, _ = whole
    second = site.routers[2]
    with (moving(second, "failed", cluster_members=1),
          moving(second, "master", shared_address_state=1),
          moving(second, cluster_sessions=-1, shared_address_takeovers_total=1)):
        site.faults.kill(1)


def test_a_disk_that_hangs(whole):
    site, router, agents = whole
    with moving(router, store_failing=1), moving(router, store_waiting_answers=1, store_failing=0):
        site.faults.slow_disk(1, 3_600)
        agents.guest("newcomer", R1)
