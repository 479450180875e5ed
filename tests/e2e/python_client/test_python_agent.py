# SPDX-License-Identifier: BSD-3-Clause
"""What programs can rely on when they use the Python package, also when they use it wrongly."""
import asyncio
import socket
import sys

import pytest

import posthaste
from lab.timing import HANG_SECONDS


def serve_and_ask(hosts, server, capability, client, ends_itself=False):
    """The output of an asyncio client. Both sources are the bodies of coroutines with `agent`."""
    frame = ("import asyncio, posthaste, sys\nasync def main():\n"
             "    agent = posthaste.Agent(sys.argv[1])\n{}\nasyncio.run(main())\n")
    indent = "\n    ".join
    other = hosts.start("b", sys.executable, "-c", frame.format(
        "    " + indent([*server.strip().splitlines(), "await agent.run()"])), "ROUTER")
    hosts.await_capability(capability)
    output = hosts.run("a", sys.executable, "-c", frame.format(
        "    async with agent:\n        " + "\n        ".join(client.strip().splitlines())),
        "ROUTER")
    if not ends_itself:
        other.terminate()
    assert other.wait(HANG_SECONDS) == 0
    return output


@pytest.mark.slow
def test_a_pattern_answers_every_request_with_its_name(hosts):
    assert serve_and_ask(hosts, """
agent.serve("tool/*", lambda message: message.capability.encode())
agent.serve("other/**/x", lambda message: b"deep")
""", "tool/*", """
for name in ("tool/a", "tool/a", "tool/b", "tool/a", "other/1/2/x"):
    print((await agent.request(name, timeout=60)).data.decode())
print(len((await agent.request("tool/long", bytes(100_000), timeout=60)).data))
try:
    await agent.request("tool/a/b", timeout=60)
except posthaste.NoProvider:
    print("none")
""") == "tool/a\ntool/a\ntool/b\ntool/a\ndeep\n9\nnone\n"


@pytest.mark.slow
def test_wrong_answers_fail_alone(hosts):
    assert serve_and_ask(hosts, """
def twice(message):
    message.reply(b"once")
    message.reply(b"twice")
agent.serve("text", lambda message: "no bytes")
agent.serve("twice", twice)
agent.serve("long", lambda message: bytes(11 * 2**20))
""", "twice", """
async def say(name, data=b""):
    try:
        print((await agent.request(name, data, timeout=60)).data.decode())
    except (TypeError, ValueError, posthaste.PosthasteError) as error:
        print(type(error).__name__, str(error).split(":")[0])
for name in ("text", "twice", "twice", "long", "Bad"):
    await say(name)
await say("twice", "no bytes")
await say("twice", bytes(11 * 2**20))
await say("twice")
""").splitlines() == [
        "Failed TypeError", "once", "once", "Failed TooLarge",
        "ValueError 'Bad' is no name of a capability", "TypeError a message is bytes, not str",
        "TooLarge too-large", "once"]


@pytest.mark.slow
def test_a_closing_agent_answers_what_it_has_begun(hosts):
    assert serve_and_ask(hosts, """
begun = asyncio.Event()
async def wait(message):
    begun.set()
    await asyncio.Event().wait()
async def end(message):
    await begun.wait()
    await agent.close()
agent.serve("forever", wait)
agent.serve("end", end)
""", "end", """
waiting = asyncio.ensure_future(agent.request("forever", timeout=60))
try:
    await agent.request("end", timeout=60)
except posthaste.PosthasteError:
    pass
try:
    await waiting
except posthaste.Failed as error:
    print(error)
await agent.close()
await agent.close()
for call in (agent.request("end"), agent.send("end", b""), agent.receive()):
    try:
        await call
    except posthaste.Closed:
        print("closed")
""", ends_itself=True) == "the agent was closed\nclosed\nclosed\nclosed\n"


LISTENER = """
import posthaste, sys
with posthaste.blocking.Agent(sys.argv[1], id=sys.argv[2], key_file=sys.argv[3]) as agent:
    print("ready", flush=True)
    try:
        print(sum(len(agent.receive(20).data) for _ in range(1000)), flush=True)
        agent.receive(20)
    except posthaste.Closed:
        print("taken", flush=True)
"""
AGENT = "10000000-0000-4000-8000-0000000000ff"


@pytest.mark.timed
@pytest.mark.smoke
def test_messages_sent_just_before_the_end_arrive_and_an_id_can_be_taken(hosts, tmp_path):
    listener = hosts.script("b", LISTENER, AGENT, tmp_path / "key.pem")
    hosts.run("a", sys.executable, "-c", """
import posthaste, sys
with posthaste.blocking.Agent(sys.argv[1]) as agent:
    agent.send(sys.argv[2], b"x", acknowledge=True)
    for _ in range(999):
        agent.send(sys.argv[2], b"x")
""", "ROUTER", AGENT)
    assert listener.stdout.readline() == "1000\n"
    hosts.script("a", LISTENER, AGENT, tmp_path / "key.pem")
    assert listener.stdout.readline() == "taken\n"


def test_threads_share_a_blocking_agent(hosts):
    hosts.script("b", """
import posthaste, sys
agent = posthaste.blocking.Agent(sys.argv[1])
agent.serve("echo", lambda message: message.data)
print("ready", flush=True)
agent.run()
""")
    hosts.await_capability("echo")
    assert hosts.run("a", sys.executable, "-c", """
import posthaste, sys, threading
with posthaste.blocking.Agent(sys.argv[1]) as agent:
    right = []  # an exception ends only its thread
    def ask(number):
        for turn in range(100):
            data = b"%d %d" % (number, turn)
            if agent.request("echo", data, timeout=60).data == data:
                right.append(data)
    threads = [threading.Thread(target=ask, args=(number,)) for number in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    print(len(right))
""", "ROUTER") == "800\n"


@pytest.mark.parametrize("name", ["", "Bad", "a b", "a//b", "a@x", "a@70000", "b" * 101, "a*!"])
def test_a_capability_that_cannot_exist_is_refused_at_once(name):
    with pytest.raises(ValueError, match="capability|priority|pattern"):
        posthaste.Agent("127.0.0.1").serve(name, print)


def test_an_agent_that_cannot_open_can_be_opened_again():
    async def try_twice(port):
        agent = posthaste.Agent("127.0.0.1", port=port)
        for _ in range(2):
            with pytest.raises(posthaste.NoAnswer):
                await agent.open(timeout=0.01)
        with pytest.raises(posthaste.Closed):
            await agent.request("a")

    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as silent:
        silent.bind(("127.0.0.1", 0))
        asyncio.run(try_twice(silent.getsockname()[1]))
