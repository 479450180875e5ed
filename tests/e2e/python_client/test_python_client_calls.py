# SPDX-License-Identifier: BSD-3-Clause
"""Options of the Python package's calls: posts, headers, names, codes, time limits and threads."""
import pytest

from testkit.python_programs import BOTH_AGENTS, Program, Provider, with_agent

ECHO = "def handle(message): return message.data"


def test_one_task_has_many_posts_on_their_way_and_learns_the_end_of_each(hosts):
    provider = Provider(hosts, """
        got = []
        def handle(message):
            got.append(message.data)
            return b"%r" % (got[:-1] == [b"%d" % number for number in range(3000)])
        """)
    assert with_agent(hosts, False, """
        posted = [await agent.post("job", b"%d" % n, conversation="log") for n in range(3000)]
        lost = await agent.post("no/body", b"")
        say(posted[-1].done, set(await asyncio.gather(*posted)), posted[-1].done)
        say((await agent.request("job", conversation="log")).data)
        try:
            await lost
        except posthaste.NoProvider as error:
            say(error.delivered, lost.error is error)
        """, provider.id) == ["False {None} True", "b'True'", "False True"]


@BOTH_AGENTS
def test_every_call_has_a_priority_and_replies_inherit_it(hosts, blocking):
    provider = Provider(hosts, """
        def handle(message):
            say(message.data[:8].decode().strip(), message.priority)
            return message.data
        """)
    assert with_agent(hosts, blocking, """
        await agent.send("job", b"send", priority="low")
        await agent.send("job", b"ack", acknowledge=True, priority="high")
        await agent.send("job", b"all", to_all=True, priority="critical")
        await agent.post("job", b"post", priority="low")
        say((await agent.request("job", b"default")).priority)
        say((await agent.request("job", b"short", priority="critical")).priority)
        say((await agent.request("job", b"long".ljust(50_000), priority="high")).priority)
        async for part in agent.stream("job", b"stream", priority="low"):
            say(part.priority)
        for answer in (await agent.gather("job", b"gather", priority="high")).values():
            say(answer.priority)
        try:
            await agent.send("job", b"", priority=50)
        except ValueError as error:
            say(error)
        """.replace("async for", "for" if blocking else "async for"), provider.id) == [
        "normal", "critical", "high", "low", "high",
        "a message priority must be one of low, normal, high, critical"]
    assert {provider.line() for _ in range(9)} == {
        "send low", "ack high", "all critical", "post low", "default normal", "short critical",
        "long high", "stream low", "gather high"}


@BOTH_AGENTS
def test_messages_have_headers(hosts, blocking):
    provider = Provider(hosts, """
        def handle(message): say(len(message.data), dict(message.headers))
        agent.serve(agent.id, handle)
        """)
    assert with_agent(hosts, blocking, """
        await agent.send("job", b"a", headers={"k": "1"}, acknowledge=True)
        await agent.post("job", bytes(50_000), headers={"k": "2"}, conversation=1)
        await agent.send("job", b"", conversation=1, acknowledge=True)
        await agent.send(sys.argv[2], b"abc", headers={"ü": ""})
        try:
            await agent.send("job", b"", headers={"k": "v"}, to_all=True)
        except ValueError as error:
            say(error)
        """, provider.id) == ["a pub/sub message cannot have headers"]
    assert [provider.line() for _ in range(4)] == [
        "1 {'k': '1'}", "50000 {'k': '2'}", "0 {}", "3 {'ü': ''}"]


@BOTH_AGENTS
@pytest.mark.slow
def test_a_stream_ends_when_a_part_is_late(hosts, blocking):
    provider = Provider(hosts, """
        async def handle(message):
            try:
                yield b"first"
                await asyncio.Event().wait()
            finally:
                say("closed")
        agent.serve = lambda *offer, serve=agent.serve: serve(*offer, cancellable=True)
        """)
    source = """
        while True:  # a slow machine may be late with the first part, too
            try:
                async for part in agent.stream("job", timeout=None, part_timeout=0.2):
                    say(part.data)
            except posthaste.NoAnswer as error:
                if error.delivered:
                    say(error)
                    break
        """
    assert with_agent(hosts, blocking, source.replace("async for", "for") if blocking else source) \
        == ["b'first'", "no part from job in 0.2 s: the provider received the request, which was "
            "still running; 1 part had arrived"]
    assert provider.line() == "closed"


def test_a_name_is_one_conversation_within_an_agent_and_another_in_the_next(hosts):
    Provider(hosts, "def handle(message): return b'%d' % message.conversation")
    assert with_agent(hosts, True, """
        def number(asker, conversation):
            return int(asker.request("job", conversation=conversation).data)
        with posthaste.blocking.Agent(ROUTER, id=None) as other:
            say(number(agent, "chat") == number(agent, "chat"), number(agent, 0),
                len({number(each, name) for each in (agent, other)
                     for name in ("chat", "chat\\0", "", "x" * 10_000)}))
        """) == ["True 0 8"]


@BOTH_AGENTS
@pytest.mark.slow
def test_a_failure_has_a_code(hosts, blocking):
    provider = Provider(hosts, """
        import logging, uuid
        logging.disable()
        def handle(message):
            if message.data == b"own":
                raise posthaste.Failed("no such page", code="not-found")
            if message.data == b"refused":
                raise posthaste.Forbidden(16)
            if message.data == b"said":
                return message.fail("later", "busy")
            if message.data == b"none":
                return message.fail("no code")
            raise KeyError("x")
        """, blocking)
    assert with_agent(hosts, True, """
        import pickle
        for to, data in [*(("job", each) for each in (b"own", b"refused", b"said", b"none", b"")),
                         (sys.argv[2], b"")]:
            try:
                agent.request(to, data)
            except posthaste.Failed as error:
                error = pickle.loads(pickle.dumps(error))
                say(repr(error.code), error)
                assert error.delivered is (to == "job")
        """, provider.id) == [
        "'not-found' Failed: no such page", "'forbidden' Forbidden: forbidden", "'busy' later",
        "'' no code", "'exception' KeyError: 'x'",
        "'no-handler' the agent has no handler for this request"]


def test_threads_run_the_handlers_of_different_conversations_at_once(hosts):
    provider = Provider(hosts, """
        together, order = threading.Barrier(3), []
        def handle(message):
            if message.data == b"meet":
                return b"%d" % together.wait(PATIENCE)
            if message.data == b"exit":
                sys.exit(7)
            order.append(message.data)
            sum(range(20_000))
            order.append(message.data)
            return b"%r" % (order[:-2] == [b"%d" % (n // 2) for n in range(400)])
        """, True, "threads=3")
    assert with_agent(hosts, False, """
        say(sorted(each.data for each in await asyncio.gather(
            *(agent.request("job", b"meet") for _ in range(3)))))
        for number in range(200):
            await agent.post("job", b"%d" % number, conversation=1)
        say((await agent.request("job", conversation=1)).data)
        say(*await asyncio.gather(agent.request("job", b"exit"), return_exceptions=True))
        """) == ["[b'0', b'1', b'2']", "b'True'", "SystemExit: 7"]
    assert provider.process.wait() == 7


@pytest.mark.slow
def test_handlers_in_threads_finish_after_sigterm(hosts):
    provider = Provider(hosts, """
        def handle(message):
            signal.raise_signal(signal.SIGTERM)
            while [each.state for each in agent.providers("job", unavailable=True)] != ["draining"]:
                pass
            return b"done"
        """, True, "threads=2")
    assert with_agent(hosts, True, "\n        say(agent.request('job').data)") == ["b'done'"]
    assert provider.lines() == []


def test_a_plain_generator_in_a_thread_stops_no_other_request(hosts):
    provider = Provider(hosts, """
        free = threading.Event()
        agent.serve("free", lambda _: free.set())
        def handle(message):
            try:
                yield b"begun"
                yield b"%r" % free.wait(PATIENCE)
                while True:
                    yield b"more"
            finally:
                say("closed")
        """, options="threads=1")
    assert with_agent(hosts, True, """
        parts = agent.stream("job")
        say(next(parts).data, agent.request("free").data, next(parts).data)
        parts.close()
        """) == ["b'begun' b'' b'True'"]
    assert provider.line() == "closed"


@BOTH_AGENTS
@pytest.mark.slow
def test_calls_wait_for_a_provider_that_has_not_started(hosts, blocking):
    later = "10000000-0000-4000-8000-000000000001"
    caller = Program(hosts, "a", f"""
        from concurrent.futures import ThreadPoolExecutor
        with posthaste.blocking.Agent(ROUTER) as agent, ThreadPoolExecutor() as pool:
            agent.providers("job")  # waits until the new router can vouch for its lists
            options = dict(wait_for_provider=True, timeout=None)
            posted = [agent.post("job", b"%d" % n, conversation=1, **options) for n in range(50)]
            asked = [pool.submit(agent.request, "job", b"plain", **options),
                     pool.submit(agent.request, "job", b"long" * 9000, headers={{"k": "v"}},
                                 **options),
                     pool.submit(agent.request, "{later}", b"by id", **options),
                     pool.submit(lambda: next(agent.stream("job", b"stream", **options)))]
            say(outcome(agent.request, "job", wait_for_provider=True, timeout=0.5),
                outcome(agent.request, "job", conversation=1, timeout=0.1) is not None,
                outcome(agent.request, "job", timeout=None))
            say(*(each.result().data[:6] for each in asked), {{each.result() for each in posted}})
            say(agent.request("job", b"order?", conversation=1).data)
        """)
    assert caller.line() == "NoProvider True NoProvider"
    Provider(hosts, """
        got = []
        def handle(message):
            got.extend([message.data] * (not message.wants_reply))
            in_order = got == [b"%d" % number for number in range(50)]
            return b"%r" % in_order if message.data == b"order?" else message.data
        agent.serve(agent.id, handle)
        """, blocking, f"id='{later}'")
    assert caller.lines() == ["b'plain' b'longlo' b'by id' b'stream' {None}", "b'True'"]


@BOTH_AGENTS
@pytest.mark.slow
def test_a_timeout_of_none_is_no_limit(hosts, blocking):
    Provider(hosts, "def handle(message): return b'%r' % message.remaining")
    assert with_agent(hosts, blocking, """
        await agent.close(None)
        await agent.open(None)
        await agent.send("job", b"", timeout=None)
        await agent.send("job", bytes(5000), timeout=None)
        await agent.send("job", b"", timeout=None, acknowledge=True)
        await agent.post("job", b"", timeout=None)
        say((await agent.request("job", timeout=None)).data,
            len(await agent.providers("job", timeout=None)),
            len(await agent.gather("job", timeout=None, repeat="never")),
            await agent.tenant_of(agent.id, timeout=None))
        agent.serve("own", print)
        await agent.withdraw("own", None)
        await agent.drain(None)
        """) == ["b'None' 1 1 None"]


@pytest.mark.timed
def test_a_request_waits_for_a_late_first_receive_and_fails_before_its_timeout(hosts):
    provider = Provider(hosts, """
        def handle(message): pass
        async def main(run=agent.run):
            running = asyncio.ensure_future(run())
            await asyncio.to_thread(input)
            (await agent.receive()).reply(b"late")
            await running
        agent.run = main
        """)
    caller = Program(hosts, "a", """
        with posthaste.blocking.Agent(ROUTER) as agent:
            kept = threading.Thread(target=lambda: say(agent.request(sys.argv[2]).data))
            kept.start()
            say(outcome(agent.request, sys.argv[2], timeout=3))
            kept.join()
        """, provider.id)
    assert caller.line() == "Failed"
    provider.go_on()
    assert caller.lines() == ["b'late'"]


@pytest.mark.slow
def test_callbacks_and_posts_go_on_while_a_blocking_program_does_not_call(hosts):
    Provider(hosts, ECHO)
    assert Program(hosts, "a", """
        import tempfile
        taken, key = threading.Event(), tempfile.mkdtemp() + "/key"
        def note(state, _): state == "taken" and taken.set()
        with posthaste.blocking.Agent(ROUTER, key_file=key, lease=60, on_state=note) as agent:
            posted = agent.post("job", bytes(MIB))
            while not posted.done:
                os.sched_yield()
            with posthaste.blocking.Agent(ROUTER, key_file=key):
                say(posted.error, taken.wait(PATIENCE), agent.state)
        os.remove(key), os.rmdir(os.path.dirname(key))
        """).lines() == ["None True taken"]


@pytest.mark.parametrize("waiting", ["agent.receive()", "agent.run()", "agent.request(other.id)"])
@pytest.mark.slow
def test_a_signal_handler_may_close_the_agent_that_its_thread_waits_for(hosts, waiting):
    assert Program(hosts, "a", f"""
        agent = posthaste.blocking.Agent(ROUTER)
        signal.signal(signal.SIGUSR1, lambda *_: agent.close())
        def interrupt():
            other.post(agent.id, b"", wait_for_provider=True).result()
            os.kill(os.getpid(), signal.SIGUSR1)
        with posthaste.blocking.Agent(ROUTER) as other:
            if "run" not in "{waiting}":
                agent.open()
            threading.Thread(target=interrupt).start()
            while agent.state != "closed":
                outcome(lambda: {waiting})
            say(agent.state)
        """).lines() == ["closed"]
    assert hosts.router.agents() == {}


def test_finalizers_may_use_an_agent_that_the_collector_has_freed(hosts, monkeypatch):
    Provider(hosts, "def handle(message): yield from [b'part'] * 1000")
    monkeypatch.setenv("MALLOC_PERTURB_", "165")
    assert Program(hosts, "a", """
        import gc
        class Session:
            def __init__(self):
                self.itself = self
                with posthaste.blocking.Agent(ROUTER) as agent:
                    self.parts = agent.stream("job")
                    self.part = next(self.parts)
        for _ in range(5):
            Session()
            gc.collect()
        say("alive")
        """).lines() == ["alive"]


def test_a_call_gets_its_answer_if_a_signal_handler_has_taken_it_first(hosts):
    Provider(hosts, ECHO)
    assert with_agent(hosts, True, """
        connection = agent._connection
        def call_and_interrupt(*arguments, call=connection._call):
            ticket, connection._call = call(*arguments), call
            say(agent.request("job", b"inner", conversation=1).data)
            return ticket
        connection._call = call_and_interrupt
        say(agent.request("job", b"outer", conversation=1, timeout=5).data)
        """) == ["b'inner'", "b'outer'"]


def test_a_few_messages_have_left_when_send_returns(hosts):
    provider = Provider(hosts, "def handle(message): say(message.data.decode())")
    assert with_agent(hosts, True, """
        for number in range(20):
            agent.send("job", b"%d" % number)
        os._exit(0)  # as a child of multiprocessing ends
        """) == []
    assert [provider.line() for _ in range(20)] == [str(number) for number in range(20)]


def test_options_may_be_none_or_text_and_another_loop_may_call_and_close(hosts):
    Provider(hosts, ECHO)
    assert Program(hosts, "a", """
        agent = posthaste.Agent(ROUTER, name=None, port="4747", mtu=1500.0)
        asyncio.run(agent.open())
        say(asyncio.run(agent.request("job", b"later")).data)
        asyncio.run(agent.close(None))
        say(agent.state)
        """).lines() == ["b'later'", "closed"]


def test_a_task_that_only_sends_lets_the_loop_free_what_has_arrived(hosts):
    Provider(hosts, ECHO)
    assert with_agent(hosts, False, """
        turns = []
        asyncio.get_running_loop().call_soon(turns.append, 1)
        for _ in range(5000):
            await agent.post("job", b"")
        say(turns)
        """) == ["[1]"]
