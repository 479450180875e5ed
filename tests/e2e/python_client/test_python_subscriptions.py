# SPDX-License-Identifier: BSD-3-Clause
"""subscribe() and publish() of both agents, and what a publisher learns of losses."""
import subprocess
import sys

import pytest

from testkit.python_programs import BOTH_AGENTS, PATIENCE, Provider

from .one_host import OneHost

SECRETS = {"shop": "s" * 32, "bank": "b" * 32}


@pytest.fixture(name="host")
def host_with_an_open_router(lab, build):
    return OneHost(lab, build)


@BOTH_AGENTS
def test_a_subscriber_takes_no_requests_and_is_no_provider(host, blocking):
    Provider(host, "def handle(message): return b'done'")
    assert host.program("""
        audit = Agent(ROUTER)
        exact, pattern = audit.subscribe("job"), audit.subscribe("jo*")
        async with audit, Agent(ROUTER) as caller:
            say(*{(await caller.request("job")).data for _ in range(40)})
            say(len(await caller.providers("job")), len(await caller.gather("job")))
            with raises(posthaste.NoProvider):
                await caller.request("jog")
            for _ in range(40):
                await caller.send("job", b"one-way", acknowledge=True)
            await caller.publish("job", b"published")
            say((await exact.receive(PATIENCE)).data, (await pattern.receive(PATIENCE)).data)
            say(await exact.receive(0), await pattern.receive(0), await audit.receive(0))
        """, blocking).lines() == ["b'done'", "1 1", "b'published' b'published'", "None None None"]


@pytest.mark.sampled
@pytest.mark.parametrize("blocking, options", [
    (False, ""), (False, "handlers_max=1"), (False, "ordered=True"), (True, ""),
    (True, "threads=3")])
def test_every_matching_handler_gets_a_publication_and_only_serve_the_rest(host, blocking, options):
    provider = Provider(host, """
        def handle(message): say("served", message.data.decode())
        @agent.subscribe("job")
        def decorated(message): say("decorated", message.data.decode())
        agent.subscribe("job", lambda message: say("second", message.data.decode()))
        agent.subscribe("j*", lambda message: say("pattern", message.data.decode()))
        """, blocking, options)
    host.program("""
        async with Agent(ROUTER) as agent:
            await agent.request("job", b"request")
            await agent.publish("job", b"all")
            await agent.send("jam", b"jam", to_all=True)
        """).lines()
    provider.process.terminate()
    assert sorted(provider.lines()) == ["decorated all", "pattern all", "pattern jam", "second all",
                                        "served all", "served request"]


def test_the_handlers_of_one_publication_keep_to_the_slots(host):
    assert host.program("""
        running, agent = [], Agent(ROUTER, handlers_max=1)
        async def handle(message):
            running.append(message)
            await publisher.tenant_of(agent.id)  # takes a round trip
            say(len(running))
            running.remove(message)
        for _ in range(3):
            agent.subscribe("news", handle)
        async with Agent(ROUTER) as publisher, agent:
            await publisher.publish("news", b"")
            await publisher.flush(PATIENCE)
        """).lines() == ["1"] * 3


@BOTH_AGENTS
def test_a_subscription_that_ends_counts_what_it_has_not_read(host, blocking):
    assert host.program("""
        async with Agent(ROUTER) as agent, Agent(ROUTER) as publisher:
            async with agent.subscribe("news") as news:
                for number in range(20):
                    await publisher.publish("news", b"%d" % number)
                await publisher.flush(PATIENCE)
                say((await news.receive(PATIENCE)).data)
        say(agent.unread)
        """, blocking).lines() == ["b'0'", "19"]


@BOTH_AGENTS
def test_offers_and_subscriptions_end_separately(host, blocking):
    assert host.program("""
        async with Agent(ROUTER) as agent, Agent(ROUTER) as other:
            agent.serve("news", lambda _: say("the withdrawn handler ran"))
            first = agent.subscribe("news")
            async with agent.subscribe("news") as second:
                await agent.withdraw("news")
                await other.publish("news", b"1")
                say((await second.receive(PATIENCE)).data, await agent.receive(0))
            await other.publish("news", b"2")
            async for message in first:
                say(message.data)
                if message.data == b"2":
                    await first.close()
            with raises(posthaste.Closed):
                await second.receive()
            say(*agent._offers.offered, "end")
            last = agent.subscribe("news")
            await agent.close()
            say([each async for each in last])
        """, blocking).lines() == ["b'1' None", "b'1'", "b'2'", "end", "[]"]


@BOTH_AGENTS
def test_invalid_topics_and_uses_are_rejected(host, blocking):
    assert host.program("""
        async with Agent(ROUTER) as agent:
            for topic in "", "News", "+news", "news@1", "news*5", "a/>":
                with raises(ValueError):
                    agent.subscribe(topic)
            with raises(ValueError):
                agent.serve("+news", print)
            with raises(RuntimeError):
                await agent.subscribe("news", print).receive(0)
            for name in "news", "+news":
                with raises(ValueError):
                    await agent.withdraw(name)
        """, blocking).lines() == []


@BOTH_AGENTS
def test_a_slow_reader_holds_little_and_misses_nothing(host, blocking):
    reader = host.program("""
        posthaste.offers.HELD_MAX = 500
        async with Agent(ROUTER) as agent, agent.subscribe("news") as news:
            async with agent.subscribe("done") as done:
                say("subscribed")
                await done.receive(PATIENCE)
            say(len(news._queue) <= 1_000)
            number = 0
            async for message in news:
                assert (int(message.data), message.missed) == (number, 0)
                if (number := number + 1) == 5_000:
                    break
        """, blocking)
    assert reader.line() == "subscribed"
    assert host.program("""
        async with Agent(ROUTER) as agent, Agent(ROUTER) as other:
            for number in range(5_000):
                await agent.publish("news", b"%d" % number)
            with raises(posthaste.NoAnswer):
                await agent.flush(0.5)
            await other.publish("done", b"")
        """).lines() == []
    assert reader.lines() == ["True"]


@pytest.mark.sampled
@pytest.mark.parametrize("reads", ["threading.Thread(target=read).start()", "read()"],
                         ids=["thread", "handler"])
def test_a_blocking_subscription_is_read_beside_run(host, reads):
    provider = Provider(host, f"""
        news = agent.subscribe("news")
        def read():
            say("reading")
            say(*(int(news.receive(PATIENCE).data) for _ in range(3)))
        def handle(message):
            {reads} if message.data == b"read" else say(message.data)
        """, blocking=True)
    host.program("""
        async with Agent(ROUTER) as agent:
            await agent.send("job", b"read", acknowledge=True)
            for number in range(3):
                await agent.send("job", b"other", acknowledge=True)
                await agent.publish("news", b"%d" % number)
        """).lines()
    assert sorted(provider.line() for _ in range(5)) == ["0 1 2", *["b'other'"] * 3, "reading"]


@BOTH_AGENTS
def test_a_refused_subscription_ends_with_the_cause(lab, build, blocking):
    host = OneHost(lab, build, SECRETS, {"tenant shop": {"capabilities": "shop/*"}})
    assert host.program("""
        async with Agent(ROUTER, secret=SECRETS["shop"]) as agent:
            kept, read = agent.subscribe("shop/news"), agent.subscribe("bank/news")
            with raises(posthaste.Refused) as caught:
                async for _ in read:
                    pass
            say("bank/news" in str(caught[0]))
            with raises(posthaste.Refused):
                async with agent.subscribe("bank/other"):
                    pass
            await agent.flush()
            say(*agent._offers.offered)
        """, blocking).lines() == ["True", "+shop/news"]


@pytest.mark.sampled
@pytest.mark.parametrize("blocking", [False, True], ids=["asyncio", "blocking"])
@pytest.mark.parametrize("verb", ["subscribe", "serve"])
def test_flush_fails_if_subscribers_were_skipped(lab, build, verb, blocking):
    host = OneHost(lab, build, sections={"capabilities": {"fan_out_max": 2}})
    assert host.program(f"""
        subscribers = [Agent(ROUTER) for _ in range(3)]
        for each in subscribers:
            each.{verb}("news", lambda _: None)
            await each.open()
        await (agent := Agent(ROUTER)).open()
        for _ in range(2):
            await agent.publish("news", b"")
            with raises(posthaste.TooLarge) as caught:
                await agent.flush(PATIENCE)
        with raises(posthaste.Undelivered):
            await agent.close()
        say(caught[0].delivered)
        for each in subscribers:
            await each.close()
        """, blocking).lines() == ["None"]


REJECTED = """
        subscriber = Agent(ROUTER, secret=SECRETS["bank"])
        subscriber.subscribe("bank/news")
        async with subscriber:
            await (agent := Agent(ROUTER, secret=SECRETS["shop"])).open()
"""


@BOTH_AGENTS
def test_a_publisher_that_every_subscriber_rejects_gets_forbidden(lab, build, blocking):
    host = OneHost(lab, build, SECRETS, {"tenant shop": {"capabilities": "shop/*"}})
    program = host.program(REJECTED + """
            await agent.publish("bank/news", b"")
            with raises(posthaste.Forbidden):
                await agent.flush(PATIENCE)
            await agent.publish("bank/news", b"")
            with raises(posthaste.Undelivered) as caught:
                await agent.close()
            say(type(caught[0].messages[0].error).__name__)
            input()
        """, blocking)
    assert program.line() == "Forbidden"
    command = host.start("a", sys.executable, "-Bm", "posthaste", "--secret-file",
                         lab.folder / "shop", "send", "--all", "bank/news", "x",
                         stderr=subprocess.PIPE)
    assert "forbidden" in command.stderr.read() and command.wait(PATIENCE) == 1
    program.go_on()
    assert program.lines() == []


@BOTH_AGENTS
def test_a_tenant_that_may_offer_the_name_only_gets_one_warning(lab, build, blocking):
    warning, = OneHost(lab, build, SECRETS).program(REJECTED + """
            show_log()
            for _ in range(3):
                await agent.publish("bank/news", b"")
                await agent.flush(PATIENCE)
            await agent.close()
        """, blocking).lines()
    assert "bank/news" in warning
