# SPDX-License-Identifier: BSD-3-Clause
"""Answers in parts, headers and gather, between clients of each kind and through a router."""
import pytest

from lab.laboratory import Laboratory
from testkit.agents.driver import EACH_PAIR, KINDS, PAIRS, Peers, padded, programs_of
from testkit.hosts import TwoHosts
from testkit.python_programs import PATIENCE, Program

ENDLESS = 10**9
PARTS_MAX, HEADERS_BYTES_MAX = 256, 16_384


@pytest.fixture(name="shared", scope="module")
def hosts_and_programs(build, tmp_path_factory):
    with Laboratory(build) as lab:
        yield TwoHosts(lab, build), programs_of(build, tmp_path_factory.mktemp("programs"))
        assert lab.stop() == {"r": 0}


@pytest.fixture(name="peers")
def peers_of_one_test(shared):
    with Peers(*shared) as peers:
        yield peers


@pytest.mark.parametrize("calling, providing", [*PAIRS, ("c", "c")])
@pytest.mark.parametrize("loss", [0, pytest.param(2, marks=pytest.mark.slow)])
def test_parts_come_in_order(peers, calling, providing, loss):
    peers.provider(providing)
    caller = peers.caller(calling)
    with peers.losing(loss):
        for count, size in ((0, 0), (600, 10), (7, 200_000)):
            caller.begin("stream", peers.name, f"count {count} {size}")
            parts, end = caller.rest()
            assert end.name == "ok"
            assert [part.data for part in parts] == [padded(each, size) for each in range(count)]
            assert [part.headers for part in parts[:3]] == [{}, {"part": "1"}, {}][:count]


@EACH_PAIR
def test_a_provider_stops_when_its_caller_leaves(peers, calling, providing):
    provider, caller = peers.provider(providing), peers.caller(calling)
    caller.begin("stream", peers.name, f"count {ENDLESS} 10", timeout=600)
    assert caller.next_part().name == "ok"
    caller.begin("leave")
    provider.got()
    provider.expect("stopped")
    assert caller.request(peers.name, "next").data == b"next"


@EACH_PAIR
def test_a_failure_follows_the_parts_before_it(peers, calling, providing):
    peers.provider(providing)
    caller = peers.caller(calling)
    caller.begin("stream", peers.name, "break 400 2000")
    parts, end = caller.rest()
    assert (len(parts), end.name, end.may_have_arrived) == (400, "Failed", True)
    assert end.data.endswith(b"broken")


@pytest.mark.timed
@EACH_PAIR
def test_a_provider_that_closes_delivers_its_parts_and_ends_the_stream(peers, calling, providing):
    provider, caller = peers.provider(providing), peers.caller(calling)
    caller.begin("stream", peers.name, "close 400 10", timeout=600)
    parts, end = caller.rest()
    assert (len(parts), end.name) == (400, "Gone" if providing == "c" else "Failed")
    assert provider.process.wait(PATIENCE) == 0


@pytest.mark.timed
@pytest.mark.parametrize("providing", ["blocking", "c"])
def test_closing_in_another_thread_ends_a_stream_that_is_still_read(peers, providing, capfd):
    provider, caller = peers.provider(providing), peers.caller("c")
    caller.begin("stream", peers.name, f"interrupt {ENDLESS} 10", timeout=600)
    assert caller.next_part().name == "ok"
    provider.write("\n")
    for _ in range(50_000):
        if (part := caller.next_part()).name != "ok":
            break
    assert part.name == ("Gone" if providing == "c" else "Failed")
    assert provider.process.wait(PATIENCE) == 0
    assert "Traceback" not in capfd.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize("providing", KINDS)
def test_a_provider_stops_when_its_caller_is_killed(peers, providing):
    provider, caller = peers.provider(providing), peers.caller("c")
    caller.begin("stream", peers.name, f"count {ENDLESS} 10", timeout=600)
    assert caller.next_part().name == "ok"
    caller.process.kill()
    provider.got()
    provider.expect("stopped")


@pytest.mark.slow
@EACH_PAIR
def test_a_caller_that_closes_stops_its_provider(peers, calling, providing):
    provider, caller = peers.provider(providing), peers.caller(calling)
    caller.begin("stream", peers.name, f"count {ENDLESS} 10", timeout=600)
    assert caller.next_part().name == "ok"
    caller.begin("close")
    assert caller.rest()[1][:2] == ("Closed", True)
    provider.got()
    provider.expect("stopped")


@pytest.mark.slow
@EACH_PAIR
def test_a_provider_waits_for_its_caller_until_the_timeout(peers, calling, providing):
    provider, caller = peers.provider(providing), peers.caller(calling)
    for size, ahead_max in ((10, 2 * PARTS_MAX + 2), (100_000, 24)):  # 1 MiB on each side
        caller.begin("stream", peers.name, f"count {ENDLESS} {size}", timeout=8)
        assert caller.next_part().data == padded(0, size)
        provider.got()
        assert int(provider.expect("stopped")[0]) <= ahead_max
        assert caller.rest()[1][:2] == ("NoAnswer", True)


@pytest.mark.slow
@EACH_PAIR
def test_a_stream_is_not_repeated_after_its_first_part(peers, calling, providing):
    provider, caller = peers.provider(providing), peers.caller(calling)
    caller.begin("stream", peers.name, f"count {ENDLESS} 10", timeout=600)
    assert caller.next_part().name == "ok"
    other = peers.provider("c")
    provider.process.kill()
    assert caller.rest()[1][:2] == ("Gone", True)
    caller.request(other.id, "first")
    assert other.got().word == "first"


@EACH_PAIR
def test_a_request_gets_joined_parts_and_a_stream_a_plain_answer(peers, calling, providing):
    peers.provider(providing)
    caller = peers.caller(calling)
    assert caller.request(peers.name, "count 300 9").data == \
        b"".join(padded(each, 9) for each in range(300))
    assert caller.request(peers.name, "break 3 9").name == "Failed"
    caller.begin("stream", peers.name, "plain")
    assert [part.data for part in caller.rest()[0]] == [b"plain"]


@EACH_PAIR
def test_headers_go_with_requests_and_answers(peers, calling, providing):
    peers.provider(providing)
    caller = peers.caller(calling)
    odd = {"empty": "", " ": " a: b\r\n", "Größe": "\U0001f4ec", "case": "1", "CASE": "2"}
    longest = {"n": "v" * (HEADERS_BYTES_MAX - 3)}
    for headers, size in ((odd, 0), (odd, 1_400), (longest, 0), (longest, 10 * 2**20)):
        answer = caller.request(peers.name, "", size, headers=headers)
        assert (answer.name, len(answer.data), answer.headers) == ("ok", size, headers)
    for headers in ({"n": longest["n"] + "v"}, {"": "no name"}):
        assert caller.request(peers.name, headers=headers)[:2] == ("ValueError", False)


@pytest.mark.timed
@pytest.mark.parametrize("calling", KINDS)
def test_gather_has_the_answer_or_the_error_of_each_provider(peers, calling):
    caller = peers.caller(calling)
    good = [peers.provider(kind) for kind in KINDS]
    failing, silent = peers.provider("c", "failing"), peers.provider("c")
    with silent.stopped():
        outcomes = caller.gather(peers.name, "hello", 5_000, headers={"a": "b"}, timeout=4)
    assert {source: outcome.name for source, outcome in outcomes.items()} == \
        {**{each.id: "ok" for each in good}, failing.id: "Failed", silent.id: "NoAnswer"}
    for provider in good:
        assert outcomes[provider.id][3:] == (padded("hello", 5_000), {"a": "b"})
        assert provider.got().capability == peers.name


@pytest.mark.parametrize("calling", KINDS)
def test_gather_without_providers_is_empty(peers, calling):
    assert peers.caller(calling).gather(peers.name) == {}


@pytest.mark.slow
@pytest.mark.parametrize("blocking", [False, True], ids=["asyncio", "blocking"])
def test_break_cancels_a_stream(peers, blocking):
    provider = peers.provider("c")
    source = f"""
async def main():
    async with posthaste.Agent(ROUTER) as agent:
        async for part in agent.stream("{peers.name}", b"count {ENDLESS} 1", timeout=600):
            break
        say((await agent.request("{peers.name}", b"next")).data)
"""
    if blocking:
        source = source.replace("async ", "").replace("await ", "").replace(".A", ".blocking.A")
    caller = Program(peers.hosts, "a", source + ("main()" if blocking else "asyncio.run(main())"))
    assert caller.lines() == ["b'next'"]
    provider.got()
    provider.expect("stopped")


@pytest.mark.slow
def test_several_tasks_may_send_parts_of_one_answer(peers):
    assert Program(peers.hosts, "a", """
        async def main():
            async with posthaste.Agent(ROUTER) as agent, posthaste.Agent(ROUTER) as caller:
                async def handle(message):
                    await asyncio.gather(*(agent.reply_part(message, bytes(MIB)) for _ in range(4)))
                agent.serve(agent.id, handle)
                parts = caller.stream(agent.id, timeout=PATIENCE)
                say([len(part.data) // MIB async for part in parts])
        asyncio.run(main())
        """).lines() == ["[1, 1, 1, 1]"]
