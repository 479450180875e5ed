# SPDX-License-Identifier: BSD-3-Clause
"""Streams of small messages to a capability, between real programs and through a router."""
import pytest

from client_peers import PAIRS, Peers, earlier_programs_of, programs_of
from lab.hosts import TwoHosts
from lab.laboratory import Laboratory
from lab.namespaces import wait_until
from python_programs import PATIENCE

COUNT = 1_500
GUARDED = "guarded/work"  # a policy drops its message number 1234, and sees 8 bytes of each


def guarded_hosts(lab, build, **more):
    hosts = TwoHosts(lab, build)
    router = hosts.router
    assert router.stop() == 0
    router.configure([*router.sections, ("policy guard", {
        "expression": "^1234", "depth": 8, "capability": GUARDED, "action": "drop"}),
        *more.items()])
    router.start()
    wait_until(lambda: router.command("show", "policies")["state"] != "compiling", PATIENCE)
    return hosts


@pytest.fixture(name="shared", scope="module")
def hosts_and_programs(build, tmp_path_factory):
    with Laboratory(build) as lab:
        yield (guarded_hosts(lab, build, **{"port edge0": {"source_check": "tag"}}),
               programs_of(build, tmp_path_factory.mktemp("programs")))
        assert lab.stop() == {"r": 0}


@pytest.fixture(name="earlier_programs", scope="module")
def programs_of_the_earlier_release(earlier_clients):
    return earlier_programs_of(earlier_clients)


@pytest.fixture(name="peers")
def peers_of_one_test(shared):
    with Peers(*shared) as peers:
        yield peers


def got_by(providers, count):
    """What each has got, when they have so many together."""
    got = [[] for _ in providers]

    def complete():
        for provider, own in zip(providers, got):
            while not provider.said.empty():
                own.append(provider.got())
        return sum(map(len, got)) >= count
    wait_until(complete, PATIENCE, f"{count} messages have come")
    return got


def numbers(*lists):
    return sorted(int(got.word) for each in lists for got in each)


@pytest.mark.parametrize("calling, providing", PAIRS)
def test_providers_of_a_pattern_share_a_stream_and_learn_the_name(peers, calling, providing):
    pattern = peers.name.replace("work", "*")
    providers = [peers.provider(providing, offer=pattern) for _ in range(2)]
    caller = peers.caller(calling)
    with peers.losing(1):
        caller.post(peers.name, [100] * COUNT)
        assert caller.outcome().name == "ok"
    first, second = got_by(providers, COUNT)
    assert numbers(first, second) == [*range(COUNT)]
    assert {(got.size, got.capability) for got in first + second} == {(100, peers.name)}
    assert len({got.conversation for got in first + second}) == COUNT
    assert min(len(first), len(second)) > COUNT / 4


@pytest.mark.parametrize("conversation", [0, 7])
@pytest.mark.parametrize("calling, providing", PAIRS[1:])
def test_a_policy_stops_one_message_of_a_stream(peers, calling, providing, conversation):
    provider, caller = peers.provider(providing, offer=GUARDED), peers.caller(calling)
    caller.post(GUARDED, [100] * COUNT, conversation=conversation)
    assert caller.outcome().name == "Refused"
    got, = got_by([provider], COUNT - 1)
    assert ([int(each.word) for each in got] if conversation else numbers(got)) == \
        [number for number in range(COUNT) if number != 1234]
    caller.request(GUARDED, "withdraw")
    assert provider.got().word == "withdraw"


@pytest.mark.parametrize("calling, earlier", [("blocking", "earlier-c"), ("c", "earlier-blocking")])
def test_an_earlier_provider_gets_its_share_of_a_stream(shared, earlier_programs, calling, earlier):
    hosts, programs = shared
    with Peers(hosts, programs | earlier_programs) as peers:
        providers = [peers.provider(kind, "receiving") for kind in (calling, earlier)]
        caller = peers.caller(calling)
        caller.post(peers.name, [100] * COUNT)
        assert caller.outcome().name == "ok"
        new, old = got_by(providers, COUNT)
    assert numbers(new, old) == [*range(COUNT)] and len(old) > COUNT / 8
    assert {(got.size, got.capability) for got in old} == {(100, peers.name)}


@pytest.mark.parametrize("calling", ["blocking", "c"])
def test_a_policy_holds_at_a_router_of_the_earlier_release(shared, build, earlier_build, calling):
    with Laboratory(earlier_build) as lab, Peers(guarded_hosts(lab, build), shared[1]) as peers:
        provider, caller = peers.provider("c", offer=GUARDED), peers.caller(calling)
        caller.post(GUARDED, [100] * COUNT)
        assert numbers(*got_by([provider], COUNT - 1)) == \
            [number for number in range(COUNT) if number != 1234]
