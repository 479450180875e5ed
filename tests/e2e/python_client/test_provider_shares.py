# SPDX-License-Identifier: BSD-3-Clause
"""A Python provider ends the work that nobody waits for, and passes on what it has not begun."""
import re

import pytest

from testkit.python_programs import BOTH_AGENTS, Program, Provider, with_agent


@pytest.mark.parametrize("end", ["parts.close()", "os._exit(0)"])
def test_a_generator_that_waits_is_closed(hosts, end):
    provider = Provider(hosts, """
        async def handle(message):
            try:
                yield b"first"
                await asyncio.Event().wait()
            finally:
                await asyncio.to_thread(say, "closed")
        """)
    with_agent(hosts, True, f"""
        next(parts := agent.stream("job", timeout=None))
        {end}
        """)
    assert provider.line() == "closed"


@BOTH_AGENTS
@pytest.mark.parametrize("count, end", [(1_000, "1000"), (10**9, "unread")])
@pytest.mark.sampled
def test_an_unread_stream_gives_way_to_another_caller(hosts, blocking, count, end):
    Provider(hosts, """
        def handle(message):
            yield from (bytes(4_000) for _ in range(int(message.data)))
        """, blocking, options="handlers_max=1")
    assert with_agent(hosts, True, f"""
        next(parts := agent.stream("job", b"{count}", timeout=None))
        with posthaste.blocking.Agent(ROUTER) as other:
            say(len(other.request("job", b"1", timeout=PATIENCE).data))
        try:
            say(1 + sum(1 for _ in parts))
        except posthaste.Failed as failed:
            say(failed.code)
        """) == ["4000", end]


@pytest.mark.parametrize("options", ["conversation=1", "conversation=1, repeat='never'", ""])
def test_a_closing_provider_passes_on_its_unbegun_requests(hosts, options):
    assert Program(hosts, "a", f"""
        async def main():
            leaving, begun = posthaste.blocking.Agent(ROUTER), []
            leaving.serve("job", print)
            leaving.open()
            async with posthaste.Agent(ROUTER) as agent, posthaste.Agent(ROUTER) as staying:
                while not await agent.providers("job"):
                    pass
                calls = asyncio.gather(*(agent.request("job", bytes([number]), timeout=PATIENCE,
                                                       {options}) for number in range(80)))
                while (await agent.providers("job"))[0].load_per_mille < 80:
                    await agent.receive(0.05)
                staying.serve("job", lambda message: begun.append(message.data[0]))
                while len(await agent.providers("job")) < 2:
                    pass
                await asyncio.to_thread(leaving.close)
                await calls
                say({"begun" if options else "sorted(begun)"} == [*range(80)])
        asyncio.run(main())
        """).lines() == ["True"]


def test_joined_parts_for_a_caller_above_its_share_hold_nobody_up(hosts):
    Provider(hosts, """
        def handle(message):
            yield b"first"
            if message.data:
                yield from (bytes(MIB), b"unread")
                message.reply(bytes(10**7))
        """, True)
    assert with_agent(hosts, False, """
        streams = [agent.stream("job", b"long", timeout=None) for _ in range(18)]
        for parts in streams:
            await anext(parts)
        joined = asyncio.ensure_future(agent.request("job", timeout=None))
        async with posthaste.Agent(ROUTER) as other:
            while not joined.done():
                await other.request("job", timeout=PATIENCE)
        say(joined.result().data)
        """) == ["b'first'"]


@BOTH_AGENTS
def test_messages_that_wait_keep_the_withdrawn_handler_of_the_id(hosts, blocking):
    source = """
        async def handle(message):
            if message.data == b"0":
                input()
                await agent.withdraw(agent.id)
            say(int(message.data))
        agent.serve(agent.id, handle)
        """
    provider = Provider(hosts, re.sub("async |await ", "", source) if blocking else source,
                        blocking, options="handlers_max=1")
    with_agent(hosts, True, f"""
        import uuid
        for number in range(3):
            agent.send(uuid.UUID("{provider.id}"), b"%d" % number, acknowledge=True)
        """)
    provider.go_on()
    assert [provider.line() for _ in range(3)] == ["0", "1", "2"]
