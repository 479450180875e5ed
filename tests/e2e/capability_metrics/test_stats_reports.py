# SPDX-License-Identifier: BSD-3-Clause
"""What a router makes of stats reports, which are written here from the wire format."""
import re
import struct
import uuid

import pytest

from e2e.security.test_identity import SECRET, site
from lab.keyed import Prover, keyed
from lab.laboratory import client
from lab.metrics import RISES, moving, sum_of
from lab.router import AdminError

pytestmark = pytest.mark.virtual

STATS_REPORT, TLV_TOKEN, TLV_OFFER, EXTENDED = 29, 56, 57, 256
KINDS = "name", "glob", "regex"
COMPLETED, RETENTION_S = "capability_requests_completed_total", 600


def entry(text="work", *, kind="name", queued=0, running=0, failed=0, seconds=0, buckets=(1,)):
    counts = *buckets, *[0] * (8 - len(buckets))
    return TLV_OFFER, struct.pack("!B3IQ8I", KINDS.index(kind), queued, running, failed,
                                  seconds * 10**6, *counts) + text.encode()


class Reporter:
    def __init__(self, network, *names, secret=None, patterns=()):
        self.agent, self.sequence = network.agent("a1", agent=uuid.uuid4()), 0
        self.encode = client.Message.encode
        self.agent.request_flags = EXTENDED
        if secret is not None:
            self.agent = keyed(self.agent, Prover(secret))
            self.agent.request_flags, self.encode = EXTENDED, self.agent.tagged
        self.register(*names, patterns=patterns)

    def register(self, *names, patterns=()):
        tlvs = [(TLV_TOKEN, b""), (client.TLV_NAME, b"replica"),
                (client.TLV_LEASE, struct.pack("!I", 3_600_000)), *map(client.encode_offer, names),
                *(client.encode_pattern(*pattern) for pattern in patterns)]
        ack = self.agent.request(client.REGISTER, client.encode_tlvs(tlvs) + bytes(60))
        self.token = dict(client.decode_tlvs(ack.payload))[TLV_TOKEN]

    def frame(self, *entries):
        self.sequence += 1
        payload = client.encode_tlvs([(TLV_TOKEN, self.token), *entries])
        return self.encode(client.Message(client.ROUTER_ID, self.agent.id, payload, STATS_REPORT,
                                          message=self.sequence))

    def send(self, *frames):
        """Returns the number of acknowledged frames."""
        for frame in frames:
            client.Agent.send_datagram(self.agent, frame)
        answers = iter(lambda: client.Agent.receive(self.agent, 0.01), None)
        return sum((each.type, each.performative) == (client.ACK, STATS_REPORT) for each in answers)

    def report(self, *entries):
        assert self.send(self.frame(*entries)) == 1


def series(router, metric=COMPLETED):
    text = router.command("show", "metrics")["text"]
    rows = re.findall(rf'^posthaste_{metric}{{capability="(.*)",kind="\w+"}} (\S+)$', text, re.M)
    assert len(dict(rows)) == len(rows)
    return {name: float(value) for name, value in rows}


def reload(router, **keys):
    router.configure([*router.sections, ("capabilities", keys)])
    router.command("reload")


def test_a_series_sums_its_replicas_and_its_counters_outlive_them(lab):
    network = site(lab)
    router, one, other = network.west, Reporter(network, "work"), Reporter(network, "work", "topic")
    network.registered("a2", capabilities=["work"])  # a basic client
    assert series(router) == {"(other)": 0}
    with moving(router, capability_providers=3, capability_requests_queued=7,
                capability_requests_running=3, capability_requests_completed_total=20,
                capability_requests_failed_total=4, capability_request_duration_seconds=20,
                capability_metrics_names=1, capability_reports_total=2):
        one.report(entry(queued=5, running=2, failed=4, seconds=70, buckets=(9, *[0] * 6, 1)))
        other.report(entry(queued=2, running=1, seconds=1, buckets=(0, 0, 10)))
    text = router.command("show", "metrics")["text"]
    assert [sum_of(text, "capability_request_duration_seconds_bucket", bound)
            for bound in ("0.005", "0.025", "0.1", "60.0", "+Inf")] == [9, 9, 19, 19, 20]
    rows = {row["agent"]: (row["name"], row["failed_percent"], row["duration_ms_mean"])
            for row in router.command("show", "capability", "work")["providers"]}
    assert rows.pop(str(one.agent.id)) == ("replica", 40, 7000)
    assert rows.pop(str(other.agent.id)) == ("replica", 0, 100)
    assert [*rows.values()] == [("a2", None, None)]
    with moving(router, "work", capability_requests_queued=-5, capability_requests_running=-2,
                capability_requests_completed_total=0):
        one.agent.deregister()


def test_abandoned_requests_belong_to_the_preceding_offer(lab):
    network = site(lab)
    provider, abandoned = Reporter(network, "work", "other"), (59, struct.pack("!III", 3, 4, 5))
    assert provider.send(provider.frame(abandoned), provider.frame(entry(), (59, b"short"))) == 0
    with moving(network.west, "work", capability_requests_expired_total=3,
                capability_requests_cancelled_total=4, capability_requests_rejected_total=5,
                capability_requests_completed_total=0):
        provider.report(entry("other"), entry(buckets=()), abandoned)


@pytest.mark.parametrize("listed, name, pattern, providers", [
    ("billing/*", "billing/pay", None, 1), ("billing/*", "billing/a/b", None, 0),
    ("billing/pay", None, ("glob", "billing/*"), 1), ("billing/pay", None, ("glob", "shop/*"), 0),
    ("billing/pay", None, ("regex", "billing/p.y"), 1), ("billing/*", None, ("glob", "*ing/**"), 1),
    ("billing/*", None, ("glob", "billing/[a-c]?"), 1)])
def test_a_listed_item_has_the_providers_of_an_overlapping_offer(
        lab, listed, name, pattern, providers):
    network = site(lab, regex_patterns=True)
    reload(network.west, metrics_names=listed)
    provider = Reporter(network, *filter(None, [name]), patterns=filter(None, [pattern]))
    lab.clock.let_pass(2.5)
    assert series(network.west, "capability_providers")[listed] == providers
    provider.agent.deregister()
    lab.clock.let_pass(2.5)
    assert series(network.west, "capability_providers")[listed] == 0


@pytest.mark.parametrize("patterns", [[], [("glob", "tool/*")]])
def test_only_calls_without_a_provider_exceed_the_harmless_drops(lab, patterns):
    network = site(lab)
    Reporter(network, patterns=patterns)
    sender = network.registered("a2")
    for to_all in (True, False):
        with moving(network.west, harmless_capability_drops_total=int(to_all)), \
                moving(network.west, "unknown_capability", port_dropped_frames_total=1):
            sender.call("nobody", to_all=to_all, named=True)


def test_the_rate_and_error_ratio_describe_the_last_minute(lab):
    network = site(lab)
    provider = Reporter(network, "work")

    def after_a_minute(failed):
        for _ in range(21):
            lab.clock.let_pass(3)
            provider.report(entry(failed=failed, buckets=(30,)))
        row, = network.west.command("show", "capabilities")["capabilities"]
        assert row["requests_per_second"] == pytest.approx(10, rel=0.11)
        return row["failed_percent"], row["failed"]
    assert after_a_minute(15) == (50, 315)
    assert after_a_minute(0) == (0, 315)


def test_names_with_requests_are_listed_before_idle_topics(lab):
    network = site(lab)
    topics = [f"user/{number}" for number in range(120)]
    for first in range(0, 120, 30):
        Reporter(network, *topics[first:first + 30])
    Reporter(network, "work").report(entry())
    rows = network.west.command("show", "capabilities", limit=1000)["capabilities"]
    assert [row["capability"] for row in rows] == ["work", *topics]


def test_duplicated_and_reordered_reports_count_once(lab):
    network = site(lab)
    provider = Reporter(network, "work")
    first, second = provider.frame(entry(queued=9)), provider.frame(entry(queued=2))
    assert provider.send(second, first, second, first) == 4
    provider.register("work", "more")
    assert provider.send(first) == 1
    assert series(network.west, "capability_requests_queued")["work"] == 2
    provider.sequence = 1000
    assert provider.send(provider.frame(entry()), second) == 2
    provider.agent.deregister()
    lab.clock.let_pass(2)
    provider.register("work")
    with moving(network.west, "stale_token", capability_reports_total=1):
        provider.send(first)
    assert series(network.west)["work"] == 3


@pytest.mark.parametrize("check", ["strict", "tag"])
def test_a_report_needs_the_endpoint_and_the_session_key_of_its_agent(lab, check):
    network = site(lab, source_check=check)
    provider, neighbour = Reporter(network, "work", secret=""), Reporter(network, secret="")
    good, altered = provider.frame(entry()), bytearray(provider.frame(entry()))
    altered[-5] ^= 1
    provider.encode = client.Message.encode
    with moving(network.west, "unauthorised", capability_reports_total=3):
        assert provider.send(bytes(altered), provider.frame(entry())) + neighbour.send(good) == 0
    assert provider.send(good) == 1
    assert series(network.west) == {"work": 1, "(other)": 0}


def test_a_restored_session_gets_its_new_token_in_an_ack(lab):
    network = site(lab)
    provider = Reporter(network, "work")
    network.west.stop()
    network.west.start()
    provider.agent.send_datagram(provider.frame(entry()))
    provider.token = dict(client.decode_tlvs(provider.agent.receive(1.0).payload))[TLV_TOKEN]
    provider.report(entry())
    assert series(network.west)["work"] == 1


def test_another_host_cannot_report_for_an_agent_without_a_key(lab):
    network = site(lab)
    with moving(network.west, "unauthorised", capability_reports_total=1):
        network.agent("a2").send_datagram(Reporter(network, "work").frame(entry()))


def test_only_current_and_withdrawn_offers_of_the_sender_count(lab):
    network = site(lab)
    provider, stranger = Reporter(network, "work"), Reporter(network, "own")
    stranger.report(entry(), entry("own"), entry("own", kind="regex"), entry('"}\n'))
    provider.register()
    lab.clock.let_pass(1)
    stranger.report(entry())
    provider.report(entry(buckets=(5,)))
    assert series(network.west) == {"own": 1, "work": 5, "(other)": 0}


def test_an_offer_that_became_exclusive_to_another_tenant_does_not_count(lab):
    network = site(lab, {"capabilities": "work"})
    router, squatter = network.west, Reporter(network, "work")
    squatter.report(entry())
    router.configure([*router.sections, ("tenant billing", {"exclusive": "yes"})])
    router.command("reload")
    lab.clock.let_pass(0.5)
    squatter.report(entry(failed=1))
    squatter.register()
    squatter.report(entry(failed=1))
    Reporter(network, "work", secret=SECRET).report(entry(buckets=(5,)))
    assert series(router)["work"] == 6


def test_malformed_and_excess_reports_count_nothing(lab):
    network = site(lab)
    provider = Reporter(network, "work")
    wrong = [[entry(failed=2)], [entry("")], [entry()] * 9, [(TLV_OFFER, b"\3" + entry()[1][1:])]]
    with moving(network.west, "malformed", capability_reports_total=4):
        assert provider.send(*(provider.frame(*entries) for entries in wrong)) == 0
    assert provider.send(*(provider.frame(entry()) for _ in range(40))) == 32
    assert series(network.west)["work"] == 32


def test_a_burst_of_reports_leaves_room_for_registrations(lab):
    network = site(lab)
    providers = [Reporter(network, "work") for _ in range(30)]
    newcomer = network.agent("a1")
    register = client.Message(client.ROUTER_ID, newcomer.id, bytes(60), client.REGISTER)
    with moving(network.west, "accepted", capability_reports_total=RISES):
        for provider in providers * 15:
            provider.agent.send_datagram(provider.frame(entry()))
        newcomer.send_datagram(register.encode())
        assert newcomer.receive(1.0).type == client.ACK
    shed = 450 - series(network.west)["work"]
    assert shed > 0 and {why: n for why, n in network.west.drops().items() if n} == {
        "control_refused": shed}
    lab.clock.let_pass(2)
    assert "overloaded" not in network.west.findings()


def test_patterns_count_under_their_own_text(lab):
    network = site(lab, regex_patterns="yes")
    patterns = [("glob", "tool/***"), ("regex", 'x[aé"]'), ("regex", 'x[aè"]')]
    provider = Reporter(network, patterns=patterns)
    provider.report(*(entry(text, kind=kind) for kind, text in patterns))
    assert series(network.west) == {
        "tool/**": 1, r'x[a\\xc3\\xa9\"]': 1, r'x[a\\xc3\\xa8\"]': 1, "(other)": 0}
    row, = network.west.command("show", "capability", "tool/**")["providers"]
    assert row["completed"] == 1


def test_a_name_without_providers_stays_for_ten_minutes_or_for_good_if_listed(lab):
    network = site(lab)
    router, provider = network.west, Reporter(network, "work", "listed")
    provider.report(entry(), entry("listed"))
    with moving(router, capability_listed=2):
        reload(router, metrics_names="listed, absent/*")
    provider.agent.deregister()
    lab.clock.let_pass(RETENTION_S - 15)
    assert series(router, "capability_providers") == dict.fromkeys(
        ["work", "listed", "absent/*", "(other)"], 0)
    lab.clock.let_pass(30)
    assert series(router) == {"listed": 1, "absent/*": 0, "(other)": 0}
    rows = router.command("show", "capabilities")["capabilities"]
    assert [(row["capability"], row["available"]) for row in rows] == [
        ("listed", 0), ("absent/*", 0)]
    with pytest.raises(AdminError, match="no agent offers absent"):
        router.command("show", "capability", "absent/*")
    with pytest.raises(AdminError) as refused:
        reload(router, metrics_names="Vision/OCR")
    assert "'Vision/OCR' is not a capability name" in refused.value.details[0]


def test_the_cap_holds_and_leaves_names_for_another_tenant(lab):
    network = site(lab)
    router = network.west
    for number in range(40):
        names = [f"user/{number}/{each}" for each in range(8)]
        Reporter(network, *names).report(*(entry(name, queued=1) for name in names))
    Reporter(network, "pay", secret=SECRET).report(entry("pay"))
    found = series(router)
    assert (len(found), found["pay"], found["(other)"]) == (192 + 2, 1, 320 - 192)
    assert sum_of(router.command("show", "metrics")["text"],
                  "capability_request_duration_seconds", "") == 321
    with moving(router, capability_metrics_names_max=-248, capability_metrics_names=7 - 193,
                capability_requests_queued=0):
        reload(router, metrics_names_max=8)


@pytest.mark.slow
def test_at_the_cap_an_idle_name_makes_room_for_a_busy_one(lab):
    network = site(lab)
    reload(network.west, metrics_names_max=1)
    provider = Reporter(network, "idle", "work")
    provider.report(entry("idle"))
    lab.clock.let_pass(RETENTION_S)
    for _ in range(2):
        provider.report(entry())
        lab.clock.let_pass(3)
    assert series(network.west) == {"work": 1, "(other)": 1}
