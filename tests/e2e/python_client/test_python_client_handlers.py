# SPDX-License-Identifier: BSD-3-Clause
"""What Python agents serve: limits and load of handlers, requests by id, offers and providers."""
import pytest

from testkit.hosts import TwoHosts
from testkit.python_programs import BOTH_AGENTS, Program, Provider, with_agent


HELD_BACK = """
running, free = set(), asyncio.Event()
async def handle(message):
    running.add(message)
    await free.wait()
    say(len(running))
    running.remove(message)
async def main():
    async with agent:
        await asyncio.to_thread(input)
        free.set()
        await agent.told_to_end()
agent.run = main
"""


def test_no_more_handlers_run_than_the_limit(hosts: TwoHosts) -> None:
    provider = Provider(hosts, HELD_BACK, options="handlers_max=3")
    with_agent(hosts, True, """
        for _ in range(10):
            agent.send("job", b"", acknowledge=True)
        """)
    provider.go_on()
    assert max(int(provider.line()) for _ in range(10)) == 3


@pytest.mark.slow
def test_running_handlers_count_against_the_memory_limit(hosts: TwoHosts) -> None:
    provider = Provider(hosts, "posthaste.offers.HELD_BYTES_MAX = 50_000" + HELD_BACK)
    sender = Program(hosts, "a", """
        with posthaste.blocking.Agent(ROUTER) as agent:
            for _ in range(5):
                agent.send("job", bytes(10_000), acknowledge=True)
            sixth = agent.post("job", bytes(10_000))
            say(outcome(sixth.result, 0.5))
            say(outcome(sixth.result))
        """)
    assert sender.line() == "NoAnswer"
    provider.go_on()
    assert sender.lines() == ["None"]


@pytest.mark.slow
@pytest.mark.parametrize("handler, blocking", [
    ("async def handle(message): await asyncio.Event().wait()", False),
    ("def handle(message): input()", False), ("def handle(message): input()", True)],
    ids=["async", "plain", "blocking"])
def test_handlers_of_all_kinds_count_as_load(hosts: TwoHosts, handler: str, blocking: bool) -> None:
    Provider(hosts, handler, blocking)
    assert with_agent(hosts, True, """
        for _ in range(5):
            agent.send("job", b"", acknowledge=True)
        until = time.monotonic() + PATIENCE
        while [each.load_per_mille for each in agent.providers("job")] != [5]:
            assert time.monotonic() < until
            agent.receive(0.05)
        """) == []


@pytest.mark.slow
@BOTH_AGENTS
def test_a_handler_takes_the_requests_to_the_id(hosts: TwoHosts, blocking: bool) -> None:
    provider = Provider(hosts, """
        def handle(message): return b"job"
        agent.serve(agent.id, lambda message: b"id:" + message.capability.encode())
        """, blocking)
    assert with_agent(hosts, True, """
        say(agent.request(sys.argv[2]).data, agent.request("job").data)
        """, provider.id) == ["b'id:' b'job'"]


@pytest.mark.slow
@BOTH_AGENTS
def test_without_that_handler_they_fail_and_stop_nothing(hosts: TwoHosts, blocking: bool) -> None:
    provider = Provider(hosts, """
        posthaste.offers.HELD_MAX = 10
        def handle(message): return b"job"
        """, blocking)
    assert with_agent(hosts, True, """
        say(outcome(agent.request, sys.argv[2], timeout=PATIENCE))
        for _ in range(10):
            agent.send(sys.argv[2], b"note", acknowledge=True)
        say(agent.request("job").data)
        """, provider.id) == ["Failed", "b'job'"]


def test_receive_beside_run_still_gets_requests_to_the_id(hosts: TwoHosts) -> None:
    provider = Provider(hosts, """
        def handle(message): pass
        async def main(run=agent.run):
            running = asyncio.ensure_future(run())
            while agent.state != "registered":
                await asyncio.wait([running], timeout=0.01)
            await agent.receive(0)
            await asyncio.wait([running], timeout=1.2)  # a program that is busy otherwise
            (await agent.receive()).reply(b"received")
            await running
        agent.run = main
        """)
    assert with_agent(hosts, True, """
        say(agent.request(sys.argv[2]).data)
        """, provider.id) == ["b'received'"]


@pytest.mark.slow
@BOTH_AGENTS
def test_a_withdrawal_changes_nothing_else(hosts: TwoHosts, blocking: bool) -> None:
    other = Provider(hosts, "def handle(message): return b'other'")
    assert with_agent(hosts, blocking, """
        for name in ("job@7*3", "kept", "tool/*"):
            agent.serve(name, print)
        await agent.drain()
        for name in ("job", "tool/*"):
            await agent.withdraw(name)
        until = time.monotonic() + PATIENCE  # the router's lists follow a little later
        while len(await agent.providers("job", unavailable=True)) > 1 or \\
                await agent.providers("tool/a", unavailable=True):
            assert time.monotonic() < until
        for name in ("job", "kept", "tool/a"):
            say([(str(each.agent) == sys.argv[2], each.state)
                 for each in await agent.providers(name, unavailable=True)])
        say(await agent.providers("kept"))
        try:
            await agent.withdraw("job")
        except ValueError as error:
            say(error)
        """, other.id) == [
        "[(True, 'running')]", "[(False, 'draining')]", "[]", "[]", "'job' is not offered"]


@pytest.mark.slow
def test_no_request_is_lost_while_an_offer_is_withdrawn(hosts: TwoHosts) -> None:
    Provider(hosts, "def handle(message): return b'stays'")
    assert Program(hosts, "a", """
        async def main():
            async with posthaste.Agent(ROUTER) as agent, posthaste.Agent(ROUTER) as leaving:
                leaving.serve("job", lambda message: b"leaves")
                while (await agent.request("job")).data != b"leaves":
                    pass
                asked = [asyncio.ensure_future(agent.request("job")) for _ in range(200)]
                await leaving.withdraw("job")
                await asyncio.gather(*asked)
                say({(await agent.request("job")).data for _ in range(20)})
        asyncio.run(main())
        """).lines() == ["{b'stays'}"]


def test_providers_are_listed_over_several_pages(hosts: TwoHosts) -> None:
    assert with_agent(hosts, False, """
        others = [posthaste.Agent(ROUTER) for _ in range(50)]
        for weight, other in enumerate(others, 1):
            other.serve(f"job@7*{weight}", print)
            await other.open()
        until = time.monotonic() + PATIENCE
        while len(listed := await agent.providers("job")) < 50:
            assert time.monotonic() < until
        say({(each.agent, each.priority, each.weight) for each in listed} ==
            {(other.id, 7, weight) for weight, other in enumerate(others, 1)})
        """) == ["True"]


@pytest.mark.slow
@BOTH_AGENTS
def test_questions_to_a_silent_router_end_by_their_timeout(hosts: TwoHosts, blocking: bool) -> None:
    assert with_agent(hosts, blocking, """
        agent.serve("job", print)
        os.system(f"ip route add blackhole {ROUTER}/32")
        for call in (agent.providers, agent.withdraw):
            try:
                await call("job", timeout=0.1)
            except posthaste.NoAnswer:
                say("NoAnswer")
        os.system(f"ip route del blackhole {ROUTER}/32")
        """) == ["NoAnswer"] * 2


@pytest.mark.timed
@pytest.mark.parametrize("blocking", [pytest.param(False, marks=pytest.mark.smoke), True],
                         ids=["asyncio", "blocking"])
def test_an_agent_stays_registered_while_a_handler_holds_the_interpreter(
        hosts: TwoHosts, blocking: bool) -> None:
    first = Provider(hosts, """
        import ctypes
        def handle(message):
            say("begun")
            ctypes.PyDLL(None).read(0, ctypes.create_string_buffer(1), 1)
            return b"first"
        """, blocking, options="lease=1")
    caller = Program(hosts, "a", """
        with posthaste.blocking.Agent(ROUTER) as agent:
            asking = threading.Thread(target=lambda: say(agent.request("job").data))
            asking.start()
            input()
            asking.join(2.5)  # two leases and a half
            agent.send(sys.argv[2], b"", acknowledge=True, timeout=1)
            say("reported")
            asking.join()
        """, first.id)
    assert first.line() == "begun"
    Provider(hosts, "def handle(message): return b'second'")
    caller.go_on()
    assert caller.line() == "reported"
    assert first.id in map(str, hosts.router.agents())
    first.go_on()
    assert caller.lines() == ["b'first'"]
