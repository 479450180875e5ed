# SPDX-License-Identifier: BSD-3-Clause
"""Streams of small messages to a capability, between real programs and through a router."""
import pytest

from lab.laboratory import Laboratory
from lab.namespaces import wait_until
from testkit.agents.driver import PAIRS, Peers, earlier_programs_of, programs_of
from testkit.hosts import TwoHosts
from testkit.python_programs import Program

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
    wait_until(lambda: router.command("show", "policies")["state"] != "compiling")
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
    wait_until(complete, what=f"{count} messages have come")
    return got


def numbers(*lists):
    return sorted(int(got.word) for each in lists for got in each)


@pytest.mark.parametrize("evenly", [pytest.param(False, marks=pytest.mark.slow),
                                    pytest.param(True, marks=pytest.mark.timed)])
@pytest.mark.parametrize("calling, providing", PAIRS)
def test_providers_of_a_pattern_share_a_stream_and_learn_the_name(
        peers, calling, providing, evenly):
    """A provider that stalls gets fewer messages, so only the timed case checks the shares."""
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
    assert not evenly or min(len(first), len(second)) > COUNT / 4


STREAMING = """
import collections
got, news = collections.defaultdict(list), asyncio.Event()
async def until(condition):
    while not (result := condition()):
        news.clear()
        await news.wait()
    return result
async def provider(offer, load=0):
    agent = posthaste.Agent(ROUTER)
    agent.serve(offer, lambda message: got[agent].append(int(message.data)) or news.set())
    await agent.open()
    if load:  # each handler that runs counts
        agent.serve(agent.id, lambda _: asyncio.Event().wait())
        async with posthaste.Agent(ROUTER) as other:
            await asyncio.gather(*[await other.post(agent.id, b"") for _ in range(load)])
    return agent
async def listed(caller, name, count):
    while len(await caller.providers(name)) != count:
        pass
async def stream(caller, name, count, **options):
    got.clear()
    await asyncio.gather(*(caller.send(name, b"%100d" % number, acknowledge=True, **options)
                           for number in range(count)))
    await until(lambda: sum(map(len, got.values())) >= count)
    assert sorted(sum(got.values(), [])) == [*range(count)]
"""


@pytest.mark.timed
@pytest.mark.parametrize("strategy, least, most", [
    ("weighted", 0.6, 0.9), ("priority", 1, 1), ("least-loaded", 0, 0.4)])
def test_a_packed_stream_follows_its_strategy(peers, strategy, least, most):
    share, = Program(peers.hosts, "b", STREAMING + """
async def main(name, strategy):
    first = await provider(name + f"@{60 if strategy == 'priority' else 50}*300", load=900)
    await provider(name + "@50*100")
    async with posthaste.Agent(ROUTER) as caller:
        await listed(caller, name, 2)
        while not any(each.load_per_mille for each in await caller.providers(name)):
            pass
        await stream(caller, name, 4_000, strategy=strategy)
    say(len(got[first]) / 4_000)
asyncio.run(main(*sys.argv[2:]))
""", peers.name, strategy).lines()
    assert least <= float(share) <= most


@pytest.mark.slow
@pytest.mark.parametrize("conversation", [None, 7])
def test_a_stream_leaves_a_provider_that_withdraws(peers, conversation):
    assert Program(peers.hosts, "b", STREAMING + f"""
async def main(name):
    both = [await provider(name) for _ in range(2)]
    async with posthaste.Agent(ROUTER) as caller:
        await listed(caller, name, 2)
        sending = asyncio.create_task(stream(caller, name, 6_000, conversation={conversation}))
        leaving = await until(lambda: next((each for each in both if len(got[each]) > 500), None))
        await leaving.withdraw(name)
        await sending
    say({conversation is None} or all(each == sorted(each) for each in got.values()))
asyncio.run(main(sys.argv[2]))
""", peers.name).lines() == ["True"]


@pytest.mark.slow
def test_a_provider_that_reads_single_frames_gets_no_pack(peers):
    assert Program(peers.hosts, "b", STREAMING + """
import posthaste_client
async def main(name):
    new, old = await provider(name), posthaste_client.Agent(ROUTER)
    old.register(capabilities=[name], lease_ms=600_000)
    async with posthaste.Agent(ROUTER) as caller:
        await listed(caller, name, 2)
        for number in range(2_000):
            await caller.send(name, b"%100d" % number)
            while number % 50 == 0 and (message := old.receive(0)) is not None:
                got[old].append(int(message.payload))  # a pack is no number
        flushed = asyncio.ensure_future(caller.flush(PATIENCE))
        while not flushed.done():  # it confirms only what it reads
            if (message := await asyncio.to_thread(old.receive, 0.1)) is not None:
                got[old].append(int(message.payload))
        await flushed
        await until(lambda: len(got[new] + got[old]) >= 2_000)
    say(sorted(got[new] + got[old]) == [*range(2_000)], bool(got[new] and got[old]))
asyncio.run(main(sys.argv[2]))
""", peers.name).lines() == ["True True"]


@pytest.mark.parametrize("conversation", [0, pytest.param(7, marks=pytest.mark.slow)])
@pytest.mark.parametrize("calling, providing", PAIRS[1:])
def test_a_policy_stops_one_message_of_a_stream(peers, calling, providing, conversation):
    provider, caller = peers.provider(providing, offer=GUARDED), peers.caller(calling)
    caller.post(GUARDED, [100] * COUNT, conversation=conversation)
    assert caller.outcome()[:2] == ("Refused", False)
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
