# SPDX-License-Identifier: BSD-3-Clause
"""An orderly close handles what the agent has acknowledged, or says how much it has dropped."""
import pytest

from testkit.python_programs import BOTH_AGENTS

from .one_host import OneHost

# Twenty messages are acknowledged. Their handlers wait for `go`, which closing must outlast.
RECEIVER = """
        saved, go, receiver = [], asyncio.Event(), Agent(ROUTER, {options})
        async def save(message):
            await go.wait()
            for _ in range(3):
                await sender.providers("job")  # takes a round trip
            saved.append(int(message.data))
        receiver.serve("job", save)
        receiver.serve(receiver.id, save)
        receiver.subscribe("news", save)
        async def fill():
            for number in range(20):
                await sender.{call}
            await sender.flush(PATIENCE)
        await (sender := Agent(ROUTER)).open()
"""
CALLS = {"name": 'send("job", b"%d" % number)', "id": 'send(receiver.id, b"%d" % number)',
         "acknowledged": 'send("job", b"%d" % number, acknowledge=True, conversation=1)',
         "published": 'publish("news", b"%d" % number)'}


@pytest.fixture(name="host")
def host_with_an_open_router(lab, build):
    return OneHost(lab, build)


def receiver(source, call="id", options=""):
    return RECEIVER.format(options=options, call=CALLS[call]) + source + "await sender.close()"


@pytest.mark.sampled
@pytest.mark.parametrize("options", ["", "handlers_max=1", "ordered=True"])
@pytest.mark.parametrize("call", CALLS)
@pytest.mark.parametrize("end", ["pass", "await receiver.close()"], ids=["with", "close"])
def test_closing_runs_the_handlers_first(host, end, call, options):
    assert host.program(receiver(f"""
        show_log()
        async with receiver:
            await fill()
            go.set()
            {end}
        say(sorted(saved) == [*range(20)], receiver.unread)
        """, call, options)).lines() == ["True 0"]


@pytest.mark.sampled
@pytest.mark.parametrize("end", ["raise KeyError", "await receiver.close(0.2); raise KeyError",
                                 "await receiver.drain(0); await receiver.close(); raise KeyError"],
                         ids=["exception", "timeout", "drained"])
def test_what_closing_cannot_handle_is_counted(host, end):
    *logged, counts = host.program(receiver(f"""
        show_log()
        with raises(KeyError):
            async with receiver:
                await fill()
                while len(receiver._handlers.tasks) < 3:
                    await sender.providers("job")
                {end}
        say(len(saved), receiver.unread)
        """, options="handlers_max=3")).lines()
    assert counts == "0 17" and "closed with 17 messages that the program has not handled" in logged
    assert logged[-1].startswith("cancelled the handlers of 3 accepted messages")


@BOTH_AGENTS
def test_messages_without_a_handler_are_counted(host, blocking):
    assert host.program("""
        show_log()
        async with Agent(ROUTER) as sender, Agent(ROUTER) as receiver:
            news = receiver.subscribe("news")
            await receiver.flush()
            for _ in range(300):
                await sender.send(receiver.id, b"")
                await sender.publish("news", b"")
            await sender.flush(PATIENCE)
            assert await receiver.receive(PATIENCE) and await news.receive(PATIENCE)
        say(receiver.unread)
        """, blocking).lines() == ["closed with 598 messages that the program has not handled",
                                   "598"]


@pytest.mark.slow
def test_a_sender_that_never_pauses_loses_nothing_unreported(host):
    assert host.program("""
        handled, failed, receiver = set(), set(), Agent(ROUTER, handlers_max=1)
        @receiver.serve(receiver.id)
        async def handle(message):
            handled.add(message.data)
            for _ in range(2 if len(sent) - len(handled) < 20 else 1):  # the queue never empties
                sent.append(b"%d" % len(sent))
                await sender.send(receiver.id, sent[-1])
            await sender.providers("job", timeout=None)
        sender = Agent(ROUTER, on_undelivered=lambda unsent: failed.add(unsent.data))
        sender.serve("job", print)
        sent = [b"0"]
        await sender.open()
        await receiver.open()
        await sender.send(receiver.id, b"0", acknowledge=True)
        await receiver.close(6)
        with raises(posthaste.Undelivered):
            await sender.close(PATIENCE)
        say(receiver.unread, {*sent} == handled | failed)
        """).lines() == ["0 True"]


@pytest.mark.sampled
@pytest.mark.parametrize("slots", [1, 2])
def test_handlers_that_close_the_agent_do_not_wait_for_themselves(host, slots):
    assert host.program(f"""
        closed, go, agent = asyncio.Event(), asyncio.Event(), Agent(ROUTER, handlers_max={slots})
        @agent.serve("stop")
        async def stop(message):
            await go.wait()
            await agent.close(None)
            closed.set()
        await agent.open()
        async with Agent(ROUTER) as sender:
            for _ in range(3):
                await sender.send("stop", b"", acknowledge=True)
        go.set()
        await closed.wait()
        say(agent.state, agent.unread)
        """).lines() == [f"closed {3 - slots}"]


def test_a_running_request_gets_its_reply_and_a_failed_post_is_raised(host):
    assert host.program("""
        begun, agent = asyncio.Event(), Agent(ROUTER)
        @agent.serve("job")
        async def job(message):
            begun.set()
            with raises(posthaste.NoProvider):
                await (await agent.post("absent", b"awaited"))
            await agent.post("absent", b"forgotten")
            with raises(posthaste.NoProvider):
                await agent.request("absent")
            return b"done"
        async with Agent(ROUTER) as caller:
            with raises(posthaste.Undelivered) as caught:
                async with agent:
                    call = asyncio.ensure_future(caller.request("job", timeout=PATIENCE))
                    await begun.wait()
            say((await call).data, *(each.data for each in caught[0].messages))
        """).lines() == ["b'done' b'forgotten'"]


def test_a_cancelled_close_still_closes(host):
    assert host.program(receiver("""
        await receiver.open()
        await fill()
        closing = asyncio.ensure_future(receiver.close(None))
        await sender.providers("job")
        closing.cancel()
        await asyncio.wait([closing])
        say(closing.cancelled(), receiver.state)
        """)).lines() == ["True closed"]
