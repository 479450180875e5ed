# SPDX-License-Identifier: BSD-3-Clause
"""The Python package shares its process with an application: forks, contexts, loops, signals,
logging and exit."""
import importlib.util
import signal
import subprocess

import pytest

from testkit.python_programs import BOTH_AGENTS, Program, Provider, with_agent

ECHO = "def handle(message): return message.data"
WITH_LOG = {"stderr": subprocess.STDOUT}


def test_members_of_a_str_enum_count_as_their_values(hosts):
    assert with_agent(hosts, False, """
        import enum
        Name = enum.Enum("Name", {"EARLY": "early", "LATE": "late", "NONE": "none"}, type=str)
        def fail(message):
            raise posthaste.Failed("", code=Name.NONE)
        provider = posthaste.Agent(ROUTER)
        provider.serve(Name.EARLY, lambda message: repr(message.headers).encode())
        async with provider:
            provider.serve(Name.LATE, fail)
            await provider.flush()
            say((await agent.request(Name.EARLY, headers={Name.LATE: Name.NONE})).data.decode())
            failed, unknown = await asyncio.gather(
                agent.request(Name.LATE), agent.request(Name.NONE), return_exceptions=True)
            say(failed.code, unknown)
        """) == ["{'late': 'none'}", "none unknown-capability (for none)"]


@BOTH_AGENTS
def test_an_error_names_its_destination(hosts, blocking):
    nobody = "12345678-1234-4234-8234-123456789012"
    assert with_agent(hosts, blocking, f"""
        import pickle, uuid
        agent.serve("own", print)
        await agent.flush()
        posted = await agent.post("posted", b"")
        for call in (lambda: agent.send("sent", b"", acknowledge=True), posted.result,
                     lambda: agent.request("{nobody}"),
                     lambda: agent.tenant_of(uuid.UUID("{nobody}")),
                     lambda: agent.request("own"), lambda: agent.request(agent.id)):
            try:
                await call()
            except posthaste.Refused as error:
                text = str(pickle.loads(pickle.dumps(error))).replace(str(agent.id), "ID")
                say(text.partition("(for ")[2][:-1])
        """) == ["sent", "posted", nobody, nobody, "own; an agent cannot reach itself",
                 "ID; an agent cannot reach itself"]


def test_a_fork_draws_a_new_id_unless_the_program_knows_the_old_one(hosts, tmp_path):
    said = Program(hosts, "a", """
        import uuid
        new = lambda **options: posthaste.blocking.Agent(ROUTER, **options)
        agents = [new(), new(), new(), new(id=uuid.uuid4()), new(key_file=sys.argv[2])]
        with agents[1]:
            agents[2].id
        for _ in range(2):
            if os.fork() == 0:
                early = agents[0].id
                for agent in agents:
                    with agent:
                        say(agent.id)
                os._exit(early != agents[0].id)
            assert os.wait()[1] == 0
        """, tmp_path / "key.pem").lines()
    assert [one == other for one, other in zip(said[:5], said[5:], strict=True)] == \
        [False, False, True, True, True]


@pytest.mark.parametrize("blocking, threads, kind, verb", [
    (False, 0, "def", "return"), (False, 0, "async def", "return"), (False, 2, "def", "yield"),
    (True, 0, "def", "return"), (True, 2, "def", "return")])
@pytest.mark.sampled
def test_a_handler_runs_in_a_copy_of_the_opening_context(hosts, blocking, threads, kind, verb):
    Provider(hosts, f"""
        import contextvars
        user = contextvars.ContextVar("user", default=b"unset")
        user.set(b"opener")
        {kind} handle(message):
            seen = user.get()
            user.set(b"another request")
            {verb} seen
        """, blocking, f"threads={threads}")
    assert with_agent(hosts, False, """
        answers = await asyncio.gather(*(agent.request("job") for _ in range(2000)))
        say({answer.data for answer in answers})
        """) == ["{b'opener'}"]


def test_calls_from_another_loop_fail_while_the_agents_loop_is_stopped(hosts):
    *failures, _, state = Program(hosts, "a", """
        loop, agent = asyncio.new_event_loop(), posthaste.Agent(ROUTER)
        loop.run_until_complete(agent.open())
        posted = loop.run_until_complete(agent.post("job", b"", wait_for_provider=True))
        async def main():
            for call in (agent.request("job"), anext(agent.stream("job")), agent.gather("job"),
                         agent.receive(), agent.flush(), agent.drain(), posted, agent.close(0)):
                try:
                    await call
                except (RuntimeError, posthaste.Undelivered) as error:
                    say(error)
        asyncio.run(main())
        say(agent.state)
        """).lines()
    assert ["another event loop" in text for text in failures] == [True] * 7
    assert state == "closed"


@BOTH_AGENTS
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
@pytest.mark.sampled
def test_the_applications_signal_handler_runs_too(hosts, blocking, number):
    provider = Provider(hosts, f"signal.signal({number:d}, lambda *_: say('own'))\n{ECHO}",
                        blocking)
    assert with_agent(hosts, True, "\n say(agent.request('job', b'x').data)") == ["b'x'"]
    provider.process.send_signal(number)
    assert provider.lines() == ["own"]
    assert not hosts.router.agents()


def test_a_loop_of_sends_yields_to_other_tasks(hosts):
    Provider(hosts, ECHO)
    assert with_agent(hosts, False, """
        for send in agent.send, agent.post:
            ran = []
            asyncio.get_running_loop().call_soon(ran.append, True)
            for _ in range(200):
                threading.Event().wait(0.0002)  # stands for computation
                await send("job", b"")
            say(ran)
        """) == ["[True]"] * 2


def test_callbacks_and_logging_handlers_may_wait_for_threads_that_use_the_agent(hosts):
    Provider(hosts, ECHO)
    assert Program(hosts, "a", """
        import concurrent.futures, logging
        pool, answers = concurrent.futures.ThreadPoolExecutor(), []
        def ask(text):
            answers.append(pool.submit(agent.request, "job", text).result(PATIENCE).data)
        class Handler(logging.Handler):
            def emit(self, record):
                ask(b"log")
        logging.getLogger("posthaste").addHandler(Handler())
        agent = posthaste.blocking.Agent(
            ROUTER, on_state=lambda state, _: state == "closed" or ask(b"state"))
        with agent:
            agent.post("nobody", b"")
            agent.send("nobody", bytes(MIB))
            agent.wait(lambda: len(answers) == 3, PATIENCE)
            say(*answers, outcome(agent.flush))
        """).lines() == ["b'state' b'log' b'log' Undelivered"]


@pytest.mark.slow
@pytest.mark.skipif(not importlib.util.find_spec("gevent"), reason="needs gevent")
def test_greenlets_serve_call_and_fork(hosts):
    assert Program(hosts, "a", """
        import gevent.monkey, gevent.pool, warnings
        warnings.simplefilter("ignore", gevent.monkey.MonkeyPatchWarning)
        gevent.monkey.patch_all()
        def ask(name):
            with posthaste.blocking.Agent(ROUTER) as agent:
                say(len(gevent.pool.Pool(30).map(
                    lambda _: agent.request(name, wait_for_provider=True), range(300))))
        def start(name, threads):
            together = threading.Barrier(threads or 1)
            provider = posthaste.blocking.Agent(ROUTER, threads=threads)
            provider.serve(name, lambda _: b"%d" % together.wait())
            running = gevent.spawn(outcome, provider.run)
            ask(name)
            return lambda: (provider.close(), running.get())
        stop = start("plain", 0)
        if (child := os.fork()) == 0:
            ask("plain")
            os._exit(0)
        say(os.waitpid(child, 0)[1])
        with posthaste.blocking.Agent(ROUTER) as agent, gevent.Timeout(0.05, False):
            while True:
                agent.send("nobody", b"", acknowledge=False)
        stop()
        start("together", 30)()
        """, **WITH_LOG).lines() == ["300", "300", "0", "300"]


@pytest.mark.parametrize("ending", ["await provider.close(0)", "pass"], ids=["close", "exit"])
def test_cancelled_handlers_are_logged(hosts, ending):
    assert Program(hosts, "a", f"""
        provider, begun = posthaste.Agent(ROUTER), asyncio.Semaphore(0)
        @provider.serve("job")
        async def handle(message):
            begun.release()
            await asyncio.Event().wait()
        async def main():
            await provider.open()
            async with posthaste.Agent(ROUTER) as agent:
                for _ in range(7):
                    await agent.send("job", b"", acknowledge=True)
                    await begun.acquire()
            {ending}
        asyncio.run(main())
        """, **WITH_LOG).lines() == [
            "cancelled the handlers of 7 accepted messages; drain() waits for them"]


POST_AND_EXIT = """
    import multiprocessing
    posthaste.background.EXIT_SECONDS = float(sys.argv[3])
    def blocking():
        (agent := posthaste.blocking.Agent(ROUTER)).open()
        for _ in range(50):
            agent.post("job", bytes(20_000), wait_for_provider=True)
        say("posted")
    async def in_loop():
        await (agent := posthaste.Agent(ROUTER)).open()
        for _ in range(50):
            await agent.post("job", bytes(20_000), wait_for_provider=True)
        say("posted")
    exec(sys.argv[2])
    """
EXITS = pytest.mark.parametrize("main", [
    "blocking()", "asyncio.run(in_loop())",
    "multiprocessing.get_context('fork').Process(target=blocking).start()"],
    ids=["blocking", "asyncio", "multiprocessing"])


@EXITS
def test_an_exit_without_close_delivers_pending_messages(hosts, main):
    sender = Program(hosts, "a", POST_AND_EXIT, main, 60, **WITH_LOG)
    assert sender.line() == "posted"
    provider = Provider(hosts, "def handle(message): say(len(message.data))")
    assert sender.lines() == []
    assert [provider.line() for _ in range(50)] == ["20000"] * 50


@EXITS
def test_an_exit_without_close_logs_what_it_cannot_deliver(hosts, main):
    _, logged = Program(hosts, "a", POST_AND_EXIT, main, 0.1, **WITH_LOG).lines()
    assert logged.startswith("closed before 50 messages were acknowledged")


def test_an_unclosed_agent_gives_one_resource_warning(hosts):
    assert Program(hosts, "a", """
        import gc, warnings
        warnings.simplefilter("always")
        warnings.showwarning = lambda text, kind, *_: say(kind.__name__, *str(text).split()[:2])
        closed, dropped, kept, unopened = (posthaste.blocking.Agent(ROUTER) for _ in range(4))
        with closed:
            dropped.open(), kept.open()
        identity = dropped.id
        del closed, dropped, unopened
        gc.collect()
        kept.send(identity, b"it stays registered", acknowledge=True)
        say("exit")
        """).lines() == ["ResourceWarning unclosed posthaste", "exit",
                         "ResourceWarning unclosed posthaste"]


def test_ordered_handlers_overlap_only_across_conversations(hosts):
    Provider(hosts, """
        ended, last = [], asyncio.Event()
        async def handle(message):
            if message.data == b"0":
                await last.wait()
            ended.append(message.data)
            if message.data == b"other":
                last.set()
            if message.data == b"3":
                raise posthaste.Failed("the next one runs all the same")
        agent.serve("ended", lambda _: b" ".join(ended))
        """, options="ordered=True, handlers_max=3", stderr=subprocess.DEVNULL)
    assert with_agent(hosts, False, """
        for number in range(6):
            await agent.send("job", b"%d" % number, acknowledge=True, conversation="one")
        await agent.request("job", b"other")
        say((await agent.request("ended", conversation="one")).data.decode())
        """) == ["other 0 1 2 3 4 5"]


@pytest.mark.parametrize("offers", ["NAME", "NAME NAME NAME", "NAME*", "NAME NAME* NAME** NAME*"])
@pytest.mark.sampled
def test_a_message_published_after_flush_reaches_the_subscriber(hosts, offers):
    assert with_agent(hosts, False, """
        for name in (f"topic/{letter}" for letter in "abcde"):
            subscribers = []
            for offer in sys.argv[2].replace("NAME", name).split():
                subscribers.append(subscriber := posthaste.Agent(ROUTER))
                await subscriber.open()
                subscriber.serve(offer, (received := asyncio.Queue()).put_nowait)
                await subscriber.flush()
                await agent.send(name, data := b"%d" % len(subscribers), to_all=True)
                while (await asyncio.wait_for(received.get(), PATIENCE)).data != data:
                    pass
            for subscriber in subscribers:
                await subscriber.close()
            say("received")
        """, offers) == ["received"] * 5


@BOTH_AGENTS
def test_flush_raises_a_refusal_once(hosts, blocking):
    assert with_agent(hosts, blocking, """
        for number in range(64):
            agent.serve(f"name{number}", print)
        await agent.flush()
        for name in "at-once", "later":
            agent.serve(name, print)
            if name == "later":
                await agent.drain()  # the refusal arrives before flush()
            try:
                await agent.flush()
            except posthaste.Refused as error:
                say(str(error).split()[-1])
            await agent.flush()
        """) == ["at-once)", "later)"]


def test_a_post_is_awaited_in_another_loop_after_the_agents_has_closed(hosts):
    Provider(hosts, ECHO)
    assert Program(hosts, "a", """
        asyncio.run((agent := posthaste.Agent(ROUTER)).open())
        async def main():
            say(await (await agent.post("job", b"")))
            await agent.close()
        asyncio.run(main())
        """).lines() == ["None"]


def test_unread_messages_are_logged_at_exit_and_later_exit_handlers_can_send(hosts):
    Provider(hosts, ECHO)
    assert Program(hosts, "a", """
        import atexit
        (agent := posthaste.blocking.Agent(ROUTER)).open()
        with posthaste.blocking.Agent(ROUTER) as other:
            other.send(agent.id, b"unread", acknowledge=True)
        atexit._run_exitfuncs()
        say(agent.request("job", b"last").data)
        """, **WITH_LOG).lines() == ["closed with 1 messages that the program has not handled",
                                     "b'last'"]
