# SPDX-License-Identifier: BSD-3-Clause
"""Pools of slow Python providers: slots, moving requests, handover, and the details of timeouts."""
import pathlib
import select
import subprocess
import sys
import textwrap

import pytest

from lab.namespaces import wait_until
from testkit.hosts import CLIENT, TwoHosts
from testkit.page import code_blocks
from testkit.python_programs import BOTH_AGENTS, Program, Provider, with_agent

# A worker prints each request that it starts. One that begins with "hold" lasts until go_on().
WORKER = """
NAME, reading = sys.argv[2].encode(), threading.Lock()
def work(message):
    say(message.data.decode())
    if message.data.startswith(b"hold"):
        with reading:
            sys.stdin.readline()
    return NAME
async def in_thread(message):
    return await asyncio.to_thread(work, message)
async def in_loop(message):
    return work(message)
def after_reply(message):
    asyncio.get_running_loop().call_soon(work, message)
    return NAME
def serving(module, handler, **options):
    agent = module.Agent(ROUTER, **options)
    agent.serve("job", handler)
    return agent
"""
KINDS = {
    "asyncio": "asyncio.run(serving(posthaste, in_thread, handlers_max=1).run({}))",
    "ordered": "asyncio.run(serving(posthaste, in_thread, ordered=True).run({}))",
    "stuck-plain": "asyncio.run(serving(posthaste, work).run({}))",
    "stuck-async": "asyncio.run(serving(posthaste, in_loop).run({}))",
    "stuck-elsewhere": "asyncio.run(serving(posthaste, after_reply).run({}))",
    "blocking": "serving(posthaste.blocking, work).run({})",
    "thread": "serving(posthaste.blocking, work, threads=1).run({})",
    "threads": "serving(posthaste.blocking, work, threads=2).run({})",
    "receive": "with serving(posthaste.blocking, work) as agent:\n"
               "  for message in agent: message.reply(work(message))",
}
QUEUEING_KINDS = pytest.mark.parametrize("kind", ["asyncio", "ordered", "blocking", "threads"])
# Each word of its input is a call, as DATA or DATA@CONVERSATION. It prints who replied.
CALLER = """
async def call(agent, data, conversation=None):
    options = dict(conversation=conversation, repeat=sys.argv[2], repeats_max=0, timeout=PATIENCE)
    try:
        if data.startswith("stream"):
            (reply,) = [part async for part in agent.stream("job", data.encode(), **options)]
        else:
            reply = await agent.request("job", data.encode(), **options)
        say(data, reply.data.decode())
    except posthaste.PosthasteError as error:
        say(data, repr(error))
async def main():
    async with posthaste.Agent(ROUTER) as agent:
        calls = []
        while words := (await asyncio.to_thread(sys.stdin.readline)).split():
            if words[0] == "load":
                while sum(each.load_per_mille for each in await agent.providers("job")) \\
                        != int(words[1]):
                    await agent.receive(0.05)
                say("reached")
            else:
                calls += [asyncio.create_task(call(agent, *word.split("@"))) for word in words]
asyncio.run(main())
"""


def importing(checkout: pathlib.Path | None) -> str:
    """Source that replaces the imported package with that of another checkout."""
    return "" if checkout is None else textwrap.dedent(f"""
        for module in [each for each in sys.modules if each.startswith("posthaste")]:
            del sys.modules[module]
        del os.environ["POSTHASTE_LIBRARY"]
        sys.path.insert(0, "{checkout}/tools/client")
        import posthaste
        assert posthaste.__file__.startswith("{checkout}/")
        """)


class Caller(Program):
    def __init__(self, hosts: TwoHosts, repeat: str = "never",
                 checkout: pathlib.Path | None = None) -> None:
        super().__init__(hosts, "a", importing(checkout) + CALLER, repeat)

    def call(self, words: str) -> None:
        print(words, file=self.process.stdin, flush=True)

    def await_load(self, requests: int) -> None:
        """Waits until the providers report so many queued and running requests."""
        self.call(f"load {requests}")
        assert self.line() == "reached"


def take(program: Program, count: int) -> list[str]:
    return [program.line() for _ in range(count)]


def running(hosts: TwoHosts) -> int:
    return str(hosts.router.command("show", "agents")).count("'running'")


def worker(hosts: TwoHosts, kind: str, name: str, options: str = "",
           checkout: pathlib.Path | None = None) -> Program:
    before = running(hosts)
    program = Program(hosts, "b", importing(checkout) + WORKER + KINDS[kind].format(options), name,
                      stderr=subprocess.STDOUT)
    wait_until(lambda: running(hosts) > before, what="the worker's registration")
    hosts.await_capability("job")
    return program


def start_draining(hosts: TwoHosts, program: Program) -> None:
    program.process.terminate()
    wait_until(lambda: "'draining'" in str(hosts.router.command("show", "agents")), what="draining")


@pytest.mark.parametrize("source, target", [
    ("asyncio", "blocking"), ("blocking", "thread"), ("thread", "receive"), ("receive", "asyncio"),
    ("stuck-plain", "threads"), ("stuck-async", "ordered"), ("stuck-elsewhere", "asyncio")])
def test_queued_requests_move_to_a_free_slot(hosts: TwoHosts, source: str, target: str) -> None:
    old, caller = worker(hosts, source, "old"), Caller(hosts)
    caller.call("hold")
    assert old.line() == "hold"
    if has_replied := source == "stuck-elsewhere":
        assert caller.line() == "hold old"
    caller.call("a b stream")
    caller.await_load(3 if has_replied or source == "receive" else 4)
    worker(hosts, target, "new")
    assert sorted(take(caller, 3)) == ["a new", "b new", "stream new"]
    old.go_on()
    assert has_replied or caller.line() == "hold old"
    old.process.terminate()
    assert old.process.communicate()[0] == ""


def test_threads_take_no_more_requests_than_they_can_start(hosts: TwoHosts) -> None:
    """Fast handlers come first, so that the library would take the slow requests in batches."""
    old, caller = worker(hosts, "threads", "old"), Caller(hosts, "if-gone")
    caller.call("fast " * 19 + "hold hold " + "late " * 10)
    assert take(caller, 19) == ["fast old"] * 19
    assert take(old, 21).count("hold") == 2
    worker(hosts, "asyncio", "new")
    assert take(caller, 10) == ["late new"] * 10


@pytest.mark.slow
def test_turns_behind_their_conversation_occupy_no_thread(hosts: TwoHosts) -> None:
    worker(hosts, "threads", "spare")
    caller = Caller(hosts)
    caller.call("hold@chat a@chat b@chat")
    caller.await_load(3)
    stuck = Program(hosts, "b", WORKER + "with serving(posthaste.blocking, work): say(); input()",
                    "stuck")
    stuck.line()
    caller.call("c " * 30)
    assert take(caller, 30) == ["c spare"] * 30


@QUEUEING_KINDS
@pytest.mark.slow
@pytest.mark.timed
def test_a_handover_moves_unstarted_and_later_turns_in_order(hosts: TwoHosts, kind: str) -> None:
    old, caller = worker(hosts, kind, "old", "handover=True"), Caller(hosts)
    caller.call("first@idle")
    assert caller.line() == "first old"
    caller.call("hold@chat a@chat stream@chat")
    caller.await_load(3)
    new = worker(hosts, "blocking", "new")
    start_draining(hosts, old)
    caller.call("b@chat second@idle")
    started = take(new, 4 if kind == "asyncio" else 1)  # only its turns may overlap
    assert not select.select([new.process.stdout], [], [], 0.6)[0]
    old.go_on()
    started += take(new, 4 - len(started))
    assert [each for each in started if each != "second"] == ["a", "stream", "b"]
    assert old.lines() == ["first", "hold"]
    assert sorted(take(caller, 5)) == ["a new", "b new", "hold old", "second new", "stream new"]


@pytest.mark.timed
def test_a_single_thread_starts_no_turn_right_after_the_signal(hosts: TwoHosts) -> None:
    old, caller = worker(hosts, "blocking", "old", "handover=True"), Caller(hosts)
    caller.call("hold@chat a@chat")
    caller.await_load(2)
    worker(hosts, "blocking", "new")
    old.process.terminate()
    old.go_on()
    assert take(caller, 2) == ["hold old", "a new"]


@QUEUEING_KINDS
@pytest.mark.slow
def test_a_sole_provider_serves_its_queue_in_a_handover(hosts: TwoHosts, kind: str) -> None:
    old, caller = worker(hosts, kind, "old", "handover=True"), Caller(hosts)
    caller.call("hold@chat a@chat b@chat")
    caller.await_load(3)
    start_draining(hosts, old)
    old.go_on()
    assert take(caller, 3) == ["hold old", "a old", "b old"]
    assert old.lines() == ["hold", "a", "b"]


@QUEUEING_KINDS
@pytest.mark.timed
def test_a_sole_provider_serves_a_later_turn_in_a_handover(hosts: TwoHosts, kind: str) -> None:
    old, caller = worker(hosts, kind, "old", "handover=True"), Caller(hosts, "if-gone")
    caller.call("hold@chat")
    assert old.line() == "hold"
    start_draining(hosts, old)
    caller.call("a@chat")
    caller.await_load(0)  # a round trip to the router, which lists no draining provider
    old.go_on()
    assert take(caller, 2) == ["hold old", "a old"]
    assert old.lines() == ["a"]


@pytest.mark.parametrize("kind", ["asyncio", "thread"])
@pytest.mark.parametrize("handover", [False, True])
def test_a_drain_timeout_names_the_option(hosts: TwoHosts, kind: str, handover: bool) -> None:
    old = worker(hosts, kind, "old", f"0.1, handover={handover}")
    Caller(hosts).call("hold")
    assert old.line() == "hold"
    old.process.terminate()
    assert old.line() == "draining timed out after 0.1 s with unfinished messages" + (
        "" if handover else "; handover=True moves conversations to other providers")
    assert kind != "asyncio" or old.line() == "cancelled the handlers of 1 accepted messages"


def test_the_serve_command_hands_over(hosts: TwoHosts) -> None:
    old = hosts.start("b", sys.executable, "-Bm", "posthaste", "--router", "ROUTER", "serve",
                      "--handover", "--parallel", 1, "job", "--", "sh", "-c",
                      "while echo; do sleep 0.1; done")
    hosts.await_capability("job")
    caller = Caller(hosts)
    caller.call("hold@chat a@chat")
    caller.await_load(2)
    worker(hosts, "asyncio", "new")
    old.terminate()
    assert caller.line() == "a new"


@pytest.mark.parametrize("earlier", ["old", "new", "caller"])
def test_a_pool_works_with_a_released_client(hosts: TwoHosts, earlier: str,
                                             earlier_clients: pathlib.Path) -> None:
    checkout = {earlier: earlier_clients}
    old = worker(hosts, "asyncio", "old", "handover=True", checkout.get("old"))
    caller = Caller(hosts, checkout=checkout.get("caller"))
    caller.call("first@chat")
    assert caller.line() == "first old"
    caller.call("hold")
    assert take(old, 2) == ["first", "hold"]
    caller.call("a")
    caller.await_load(2)
    worker(hosts, "asyncio", "new", checkout=checkout.get("new"))
    assert caller.line() == "a new"
    start_draining(hosts, old)
    caller.call("b@chat")
    assert caller.line() == "b new"
    old.go_on()
    assert caller.line() == "hold old"


@pytest.mark.parametrize("handler", ["""
    def handle(message):
        say(message.data)
        input()
        yield b""
    """, """
    def handle(message):
        say(message.data)
        try:
            while True:
                yield b""
        finally:
            input()
    """, """
    async def handle(message):
        say(message.data)
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.to_thread(input)
    agent.serve = lambda *offer, serve=agent.serve: serve(*offer, cancellable=True)
    """], ids=["generator", "generator-cleanup", "async-cleanup"])
@pytest.mark.timed
def test_a_cancelled_handler_keeps_its_slot_while_it_runs(hosts: TwoHosts, handler: str) -> None:
    provider = Provider(hosts, handler, options="handlers_max=1, threads=8")
    with_agent(hosts, True, """
        outcome(list, agent.stream("job", b"first", timeout=0.5, part_timeout=0.3))
        outcome(agent.request, "job", b"expires", timeout=0.5)
        agent.send("job", b"last", acknowledge=True)
        """)
    provider.go_on()
    assert take(provider, 2) == ["b'first'", "b'last'"]


@BOTH_AGENTS
@pytest.mark.timed
@pytest.mark.parametrize("limit", ["timeout", "part_timeout"])
def test_a_timeout_tells_the_progress(hosts: TwoHosts, blocking: bool, limit: str) -> None:
    Provider(hosts, "def handle(message): yield b'1'; yield b'2'; input()", True)
    source = f"""
        import pickle
        for is_stream in True, True, False:
            try:
                if not is_stream:
                    await agent.request("job", timeout=0.4)
                async for part in agent.stream("job", {limit}=0.4):
                    pass
            except posthaste.NoAnswer as error:
                error = pickle.loads(pickle.dumps(error))
                say(error.progress, error.parts, str(error).partition(", which was ")[2])
        """
    assert with_agent(hosts, blocking, source.replace("async for", "for") if blocking else source) \
        == ["running 2 still running; 2 parts had arrived",
            "queued 0 still queued; 0 parts had arrived", "queued 0 still queued"]


def test_the_bounded_batch_of_the_guide(hosts: TwoHosts) -> None:
    (example,) = code_blocks(CLIENT / "production.md", "bounded-batch")
    Provider(hosts, """
        running = set()
        async def handle(message):
            running.add(message)
            await agent.providers("vision/ocr")  # takes a round trip
            running.remove(message)
            return message.data * (len(running) < 8)
        agent.serve("vision/ocr", handle)
        """)
    source = f"\npages = [b'.'] * 30\n{example}\nsay(sum(len(each.data) for each in replies))\n"
    assert with_agent(hosts, False, textwrap.indent(source, "    ")) == ["30"]


def test_the_example_of_the_guide(hosts: TwoHosts) -> None:
    (example,) = code_blocks(CLIENT / "README.md", "slow-workers")
    Provider(hosts, """
        def handle(message):
            return f"{message.remaining > 500} {message.traceparent[3:35]}".encode()
        agent.serve("index/search", handle)
        """)
    model = "async def generate(text):\n for word in text.split(): yield word\n"
    program = Program(hosts, "b", model + example.replace('"127.0.0.1"', "ROUTER"))
    hosts.await_capability("llm/answer")
    assert with_agent(hosts, True, """
        context = f"00-{'a' * 32}-{'b' * 16}-00"
        for part in agent.stream("llm/answer", timeout=1000, traceparent=context):
            say(part.data.decode())
        """) == ["True", "a" * 32]
    program.process.terminate()
    assert program.lines() == []
