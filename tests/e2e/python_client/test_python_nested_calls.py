# SPDX-License-Identifier: BSD-3-Clause
"""Errors name their capability and provider, and nested calls inherit the trace context."""
import copy
import pickle
import sys
import traceback
import uuid

import pytest

from posthaste import errors
from testkit.python_programs import BOTH_AGENTS, Program, Provider, with_agent

FAILING = """
def handle(message):
    if message.data == b"fail":
        raise posthaste.Failed("index offline", code="index")
    yield b"part"
    input()
"""
# Prints the error that leaves a `with` block, and whether its traceback has the location.
REPORTING = """
    import contextlib, traceback, uuid
    @contextlib.contextmanager
    def reported():
        try:
            yield
        except posthaste.PosthasteError as error:
            assert error.provider is None or type(error.provider) is uuid.UUID
            shown = f"capability job, provider {error.provider}" in traceback.format_exc()
            say(type(error).__name__, error.capability, error.provider, shown)
"""


def reported(hosts, blocking, source):
    return with_agent(hosts, blocking,
                      REPORTING + (source.replace("async for", "for") if blocking else source))


@BOTH_AGENTS
def test_a_failure_names_its_location(hosts, blocking):
    provider, absent = Provider(hosts, FAILING), uuid.uuid4()
    assert reported(hosts, blocking, f"""
    with reported(): await agent.request("job", b"fail")
    with reported(): [part async for part in agent.stream("job", b"fail")]
    (error,) = (await agent.gather("job", b"fail")).values()
    with reported(): raise error
    say(error)
    with reported(): await agent.request("absent")
    with reported(): await agent.send("absent", b"", acknowledge=True)
    with reported(): await (await agent.post("absent", b"")).result()
    with reported(): await agent.request("{absent}")
    """) == [*[f"Failed job {provider.id} True"] * 3, "Failed: index offline",
             *["NoProvider absent None False"] * 3, f"UnknownAgent None {absent} False"]


@pytest.mark.timed
@BOTH_AGENTS
def test_a_timeout_names_its_location(hosts, blocking):
    provider = Provider(hosts, FAILING, options="threads=4")
    assert reported(hosts, blocking, """
    with reported(): await agent.request("job", timeout=0.5)
    with reported(): [part async for part in agent.stream("job", timeout=0.5)]
    with reported(): [part async for part in agent.stream("job", part_timeout=0.5)]
    """) == [f"NoAnswer job {provider.id} True"] * 3


@pytest.mark.parametrize("version", [(3, 10), sys.version_info], ids=["3.10", "current"])
@pytest.mark.parametrize("original", [errors.Failed("text", code="code"), errors.NoAnswer("text"),
                                      errors.refusal(11, "text")], ids=repr)
def test_the_location_is_in_tracebacks_and_copies_but_not_in_the_text(monkeypatch, original,
                                                                      version):
    error = copy.copy(original)
    error.provider = provider = uuid.uuid4()
    with pytest.raises(type(error)), monkeypatch.context() as patch:
        patch.setattr(sys, "version_info", version)
        try:
            raise KeyError("earlier")
        except KeyError:
            raise errors.located(error, "job")  # noqa: B904
    shown = "".join(traceback.format_exception(error))
    assert f"capability job, provider {provider}\n" in shown and "KeyError: 'earlier'" in shown
    for each in error, copy.copy(error), copy.deepcopy(error), pickle.loads(pickle.dumps(error)):
        assert (each.capability, each.provider, each.args) == ("job", provider, original.args)


# "job" replies with the trace context that it gets, and prints that of a one-way message.
INNER = """
def handle(message):
    if message.data == b"fail":
        raise RuntimeError("index offline")
    if not message.wants_reply:
        say(message.data.decode(), message.traceparent)
    return str(message.traceparent).encode()
"""
FIRST, SECOND = (f"00-{digit * 32}-{digit * 16}-01" for digit in "12")
HANDLERS = """
other = posthaste.blocking.Agent(ROUTER)
other.open()
def plain(message):
    return other.request("job", message.data).data
def generator(message):
    yield b""
    yield plain(message)
async def coroutine(message):
    return (await asyncio.create_task(agent.request("job", message.data))).data
async def async_generator(message):
    yield b""
    async for part in agent.stream("job", message.data):
        yield part.data
async def in_thread(message):
    return await asyncio.to_thread(plain, message)
"""


def start_outer(hosts, source, handler, blocking=False, options=""):
    outer = Program(hosts, "b", "\n".join((
        f"agent = posthaste.{'blocking.' * blocking}Agent(ROUTER, {options})", source,
        f"agent.serve('outer', {handler})",
        "agent.run()" if blocking else "asyncio.run(agent.run())")))
    hosts.await_capability("outer")
    return outer


@pytest.mark.parametrize("handler, blocking, options", [
    ("plain", False, ""), ("generator", False, ""), ("generator", False, "threads=2"),
    ("coroutine", False, ""), ("async_generator", False, "ordered=True"), ("in_thread", False, ""),
    ("plain", True, ""), ("generator", True, "threads=2")])
def test_each_kind_of_handler_passes_on_its_own_trace(hosts, handler, blocking, options):
    Provider(hosts, INNER)
    start_outer(hosts, HANDLERS, handler, blocking, options)
    traces = [FIRST, None, SECOND, None] * 2
    assert with_agent(hosts, False, f"""
    for reply in await asyncio.gather(*(agent.request("outer", traceparent=each)
                                        for each in {traces})):
        say(reply.data.decode())
    (error,) = await asyncio.gather(agent.request("outer", b"fail"), return_exceptions=True)
    say(error.capability, error)
    """) == [*map(str, traces), "outer Failed: RuntimeError: index offline"]


@BOTH_AGENTS
def test_each_call_of_a_subscriber_inherits_unless_it_passes_a_trace(hosts, blocking):
    inner = Provider(hosts, INNER)
    source = f"""
async def handle(message):
    say(*(each.data.decode() for each in (await agent.gather("job")).values()))
    await agent.send("job", b"send")
    await agent.send("job", b"publish", to_all=True)
    await agent.send("job", b"acknowledged", acknowledge=True)
    await agent.post("job", b"post")
    await agent.send("job", b"own", traceparent="{SECOND}")
    await agent.send("job", b"none", traceparent="")
    for own in "{SECOND}", "":
        say((await agent.request("job", traceparent=own)).data.decode())
"""
    if blocking:
        source = source.replace("async ", "").replace("await ", "")
    outer = start_outer(hosts, source, "handle", blocking)
    with_agent(hosts, True, f" agent.send('outer', b'', to_all=True, traceparent='{FIRST}')")
    assert [outer.line() for _ in range(3)] == [FIRST, SECOND, "None"]
    assert dict(inner.line().split() for _ in range(6)) == {
        "send": FIRST, "publish": FIRST, "acknowledged": FIRST, "post": FIRST, "own": SECOND,
        "none": "None"}


@pytest.mark.parametrize("prefix, blocking", [("", False), ("async ", False), ("", True)])
def test_work_that_outlives_a_handler_has_no_trace(hosts, prefix, blocking):
    Provider(hosts, INNER)
    start_outer(hosts, HANDLERS + f"""
import contextvars
contexts = []  # as tasks copy them
{prefix}def handle(message):
    contexts.append(contextvars.copy_context())
    return contexts[0].run(plain, message)
""", "handle", blocking, "handlers_max=1")
    assert with_agent(hosts, True, f"""
    for trace in "{FIRST}", "{SECOND}":
        say(agent.request("outer", traceparent=trace).data.decode())
    """) == [FIRST, "None"]


def test_an_agent_that_a_handler_opens_does_not_adopt_its_trace(hosts):
    Provider(hosts, INNER)
    start_outer(hosts, HANDLERS + """
async def handle(message):
    opened = posthaste.Agent(ROUTER)
    opened.serve("opened", coroutine)
    async with opened:
        return (await agent.request("opened", traceparent="", wait_for_provider=True)).data
""", "handle")
    assert with_agent(hosts, True, f"""
    say(agent.request("outer", traceparent="{FIRST}").data.decode())""") == ["None"]
