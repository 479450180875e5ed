# SPDX-License-Identifier: BSD-3-Clause
"""The contract of routing/agent-protocol.md, between clients of each kind and through a router."""
import queue
import random
import uuid

import pytest

from lab.laboratory import Laboratory
from lab.namespaces import wait_until
from testkit.agents.driver import EACH_PAIR, KINDS, PAIRS, Peers, padded, programs_of
from testkit.hosts import TwoHosts
from testkit.python_programs import PATIENCE, Program

TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
GUARDED = "guarded/work"  # a policy drops its messages with the word "virus"
SCAN = "scan/all"  # another policy redirects those with the word "suspect" to this capability


@pytest.fixture(name="shared", scope="module")
def hosts_and_programs(build, tmp_path_factory):
    """The router asks for tags, so that frames have the least room."""
    with Laboratory(build) as lab:
        hosts = TwoHosts(lab, build)
        router, tags = hosts.router, {"source_check": "tag"}
        assert router.stop() == 0
        router.configure([*router.sections, ("port edge0", tags), ("port edge1", tags), (
            "policy guard", {"expression": "virus", "capability": GUARDED, "action": "drop"}), (
            "policy scan", {"expression": "suspect", "capability": GUARDED, "action": "redirect",
                            "redirect": SCAN})])
        router.start()
        programs = programs_of(build, tmp_path_factory.mktemp("programs"))
        wait_until(lambda: router.command("show", "policies")["state"] != "compiling")
        yield hosts, programs
        assert lab.stop() == {"r": 0}


@pytest.fixture(name="peers")
def peers_of_one_test(shared):
    with Peers(*shared) as peers:
        yield peers


@EACH_PAIR
@pytest.mark.parametrize("by_id", [False, True], ids=["conversation", "id"])
@pytest.mark.parametrize("loss", [0, pytest.param(3, marks=pytest.mark.slow)])
def test_messages_of_mixed_sizes_keep_their_order(peers, calling, providing, by_id, loss):
    provider, caller = peers.provider(providing), peers.caller(calling)
    sizes = random.Random(1).choices([4, 100, 1_350, 3_000, 60_000], [20, 10, 5, 3, 1], k=300)
    with peers.losing(loss):
        caller.post(provider.id if by_id else peers.name, sizes, conversation=0 if by_id else 7)
        assert caller.outcome().name == "ok"
    assert [provider.got()[:2] for _ in sizes] == [(str(n), size) for n, size in enumerate(sizes)]
    caller.request(peers.name, "last")
    assert provider.got().word == "last"


@pytest.mark.slow
@pytest.mark.parametrize("calling, providing, mode, ending", [
    *((*pair, "", "cancelled") for pair in PAIRS), ("c", "asyncio", "cancellable", "interrupted")])
def test_a_handler_learns_of_the_deadline_and_of_a_caller_that_closes(peers, calling, providing,
                                                                      mode, ending):
    provider, caller = peers.provider(providing, mode), peers.caller(calling)
    assert caller.request(peers.name, "wait", timeout=8)[:2] == ("NoAnswer", True)
    provider.got()
    assert 0 < int(provider.expect("remaining")[0]) <= 8_001
    provider.expect(ending)

    caller = peers.caller("c")  # only its stream() sends the request before the first part is read
    caller.begin("stream", peers.name, "wait", timeout=600)
    provider.got()
    assert int(provider.expect("remaining")[0]) > 500_000
    caller.begin("close")
    provider.expect(ending)


@pytest.mark.slow
@pytest.mark.parametrize("providing, mode, ending", [
    *((kind, "", "cancelled") for kind in KINDS), ("asyncio", "cancellable", "interrupted")])
def test_a_handler_learns_that_the_task_of_its_caller_is_cancelled(peers, providing, mode, ending):
    provider = peers.provider(providing, mode)
    caller = Program(peers.hosts, "a", """
        async def main():
            async with posthaste.Agent(ROUTER) as agent:
                task = asyncio.create_task(agent.request(sys.argv[2], b"wait", timeout=600))
                await asyncio.to_thread(input)
                task.cancel()
                await asyncio.to_thread(input)
        asyncio.run(main())
        """, peers.name)
    provider.got()
    provider.expect("remaining")
    caller.go_on()
    provider.expect(ending)
    caller.go_on()
    caller.lines()


@pytest.mark.timed
@EACH_PAIR
def test_a_provider_that_was_stopped_does_not_begin_expired_requests(peers, calling, providing):
    provider, caller = peers.provider(providing), peers.caller(calling)
    with provider.stopped():
        for size in (0, 5_000):
            assert caller.request(peers.name, "late", size, timeout=0.2)[:2] == ("NoAnswer", True)
        # The provider's deadline is later by the way there, so the last request may be begun. It
        # leaves when the router has passed on the others.
        assert caller.request(str(uuid.uuid4())).name == "UnknownAgent"
        assert caller.request(peers.name, "last", timeout=0.2)[:2] == ("NoAnswer", True)
    assert caller.request(peers.name, "timely").name == "ok"
    assert provider.got().word in ("last", "timely")


@EACH_PAIR
@pytest.mark.parametrize("repeat", ["if-gone", "never"])
def test_the_request_of_a_killed_provider_is_repeated_if_allowed(peers, calling, providing, repeat):
    provider, caller = peers.provider(providing), peers.caller(calling)
    caller.begin("request", peers.name, "pause", repeat=repeat, timeout=600)
    provider.got()
    other = peers.provider("c")
    other.write("\n")
    provider.process.kill()
    assert caller.outcome()[:3] == (("Gone", True, "") if repeat == "never" else
                                    ("ok", True, other.id))


@pytest.mark.timed
@pytest.mark.parametrize("calling", ["blocking", "c"])
def test_the_request_of_a_silent_provider_is_repeated_if_allowed(peers, calling):
    provider, caller = peers.provider("c"), peers.caller(calling)
    caller.begin("request", peers.name, "pause", repeat="if-silent")
    provider.got()
    other = peers.provider("c", offer=f"{peers.name}*1000")
    other.write("\n")
    with provider.stopped():
        assert caller.outcome()[:3] == ("ok", True, other.id)


@EACH_PAIR
@pytest.mark.parametrize("leaving", ["withdraw", "close 0 0"])
def test_a_conversation_keeps_its_provider_until_that_leaves(peers, calling, providing, leaving):
    def providers():
        return {caller.request(peers.name, "hello", conversation=each).source
                for each in range(1, 5)}

    first, caller = peers.provider(providing), peers.caller(calling)
    assert providers() == {first.id}
    others = {peers.provider("c", offer=f"{peers.name}*1000").id for _ in range(2)}
    assert providers() == {first.id}
    caller.request(peers.name, leaving, conversation=1, repeat="never")
    assert providers() <= others


@pytest.mark.parametrize("calling", KINDS)
def test_a_policy_holds_for_a_conversation_that_has_its_provider(peers, calling):
    provider = peers.provider("c", offer=GUARDED)
    caller = peers.caller(calling)
    assert caller.request(GUARDED, "first", conversation=7).name == "ok"
    for size in (0, 5_000):
        assert caller.request(GUARDED, "virus", size, conversation=7)[:2] == ("Refused", False)
    assert [each.name for each in caller.gather(GUARDED, "virus").values()] == ["Refused"]
    assert caller.request(GUARDED, "withdraw", conversation=7).name == "ok"
    assert [provider.got().word for _ in range(2)] == ["first", "withdraw"]


@pytest.mark.parametrize("calling", ["blocking", "c"])
def test_a_redirected_request_of_any_size_is_answered_by_the_other_capability(peers, calling):
    provider, scanner = (peers.provider("c", offer=name) for name in (GUARDED, SCAN))
    caller = peers.caller(calling)
    for text in ("suspect", "." * 5_000 + "suspect"):
        assert caller.request(GUARDED, text)[:4] == ("ok", True, scanner.id, text.encode())
    assert [caller.request(name, "withdraw").name for name in (GUARDED, SCAN)] == ["ok"] * 2
    assert provider.got().word == "withdraw"


@EACH_PAIR
def test_a_pattern_covers_names_that_come_to_the_id(peers, calling, providing):
    provider = peers.provider(providing, offer=f"{peers.name}/[a-c]*")
    caller, name = peers.caller(calling), f"{peers.name}/best"
    for _ in range(2):
        assert caller.request(name, "hello", conversation=7).name == "ok"
    assert caller.gather(name, "hello")[provider.id].name == "ok"
    assert [provider.got().capability for _ in range(3)] == [name] * 3


@pytest.mark.slow
@EACH_PAIR
def test_the_fullest_header_leaves_room_for_data_of_any_size(peers, calling, providing):
    name = peers.name.ljust(100, "x")
    provider, caller = peers.provider(providing, offer=name), peers.caller(calling)
    for size in (*range(1_180, 1_440, 3), 100_000):
        answer = caller.request(name, "hello", size, conversation=7, trace=TRACE)
        assert (answer.name, answer.data) == ("ok", padded("hello", size))
        assert provider.got() == ("hello", size, 7, name, TRACE)
    caller.begin("stream", name, "count 3 5000", conversation=7, trace=TRACE, headers={"a": "b"})
    assert [len(part.data) for part in caller.rest()[0]] == [5_000] * 3


@pytest.mark.slow
@pytest.mark.parametrize("calling", ["blocking", "c"])
def test_a_slow_c_consumer_holds_its_sender_back_and_loses_nothing(peers, calling):
    provider, caller = peers.provider("c"), peers.caller(calling)
    caller.begin("post", provider.id, "pause")
    provider.got()
    sizes = [2**20, 10] * 72  # more than may wait for the program
    caller.post(provider.id, sizes, timeout=2 * PATIENCE)
    with pytest.raises(queue.Empty):
        caller.said.get(timeout=1.5)
    provider.write("\n")
    assert caller.outcome().name == "ok"
    assert [provider.got()[:2] for _ in sizes] == [(str(n), size) for n, size in enumerate(sizes)]


@pytest.mark.slow
def test_a_wrong_argument_leaves_nothing_behind(peers):
    peers.provider("c")
    assert Program(peers.hosts, "a", """
        with posthaste.blocking.Agent(ROUTER) as agent:
            for call in (agent.request, agent.post):
                for options in ({"conversation": -1}, {"conversation": 2**64},
                                {"conversation": 1.5}, {"timeout": "soon"}):
                    try:
                        call(sys.argv[2], b"", **options)
                    except (TypeError, ValueError) as error:
                        say(type(error).__name__)
            say(agent.request(sys.argv[2], b"last", conversation=2**64 - 1).data)
        """, peers.name).lines() == (["ValueError"] * 2 + ["TypeError"] * 2) * 2 + ["b'last'"]
