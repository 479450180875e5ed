# SPDX-License-Identifier: BSD-3-Clause
"""A gate's client without offers may reconnect until its lease expires, and is gone after that."""
import signal

import pytest

from lab.link import Link, await_offers
from testkit.gate_ends import GateHost
from testkit.pausing import paused

pytestmark = pytest.mark.slow

PROVIDER = """
import itertools, signal
async def main():
    agent, must_drain = posthaste.Agent("127.0.0.1"), asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR1, must_drain.set)
    @agent.serve("numbers")
    async def numbers(_):
        for number in itertools.count():
            yield b"%d" % number
    async with agent:
        say("ready")
        await must_drain.wait()
        await agent.drain(None)
        say("drained")
asyncio.run(main())
"""
READER = """
with posthaste.blocking.Agent(sys.argv[1], lease=int(sys.argv[2])) as agent:
    for number, part in enumerate(agent.stream("numbers", timeout=600)):
        assert int(part.data) == number
        if number % 1_000 == 0:
            say("got", number)
"""
HOLDER = """
with posthaste.blocking.Agent(sys.argv[1], lease=3) as agent:
    say("id", agent.id)
    request = agent.receive()
    agent.receive(1)  # the request is acknowledged meanwhile
    say("holding")
    agent.receive()
"""
CALLER = """
import uuid
with posthaste.blocking.Agent("127.0.0.1") as agent:
    try:
        agent.request(uuid.UUID(sys.argv[1]), timeout=600)
    except posthaste.PosthasteError as error:
        say("failed", type(error).__name__)
"""


def start_stream(host: GateHost, url: str, lease: int) -> tuple[Link, Link]:
    provider = host.start_python(PROVIDER)
    provider.await_line("^ready")
    await_offers(host.router)
    reader = host.start_python(READER, url, lease)
    reader.await_line("^got")
    return provider, reader


def test_a_crashed_client_does_not_block_the_drain_of_its_provider(host: GateHost) -> None:
    provider, reader = start_stream(host, host.gate().url, 3)
    reader.kill()
    provider.signal(signal.SIGUSR1)
    provider.await_line("^drained")


def test_a_request_that_a_crashed_client_held_fails_as_gone(host: GateHost) -> None:
    holder = host.start_python(HOLDER, host.gate().url)
    caller = host.start_python(CALLER, holder.await_line("^id (.*)")[1])
    holder.await_line("^holding")
    holder.kill()
    assert caller.await_line("^failed (.*)")[1] == "Gone"


def test_a_stream_survives_a_reconnection_within_the_lease(host: GateHost) -> None:
    gate = host.gate()
    _, reader = start_stream(host, gate.url, 120)
    expiring = host.start_python(READER, gate.url, 7)  # longer than a provider has to reconnect
    expiring.await_line("^got")
    with paused(reader.process.pid):
        gate.kill()
        host.router.await_logged("are disabled until they send again")
        host.gate(port=gate.port)
    reader.await_line("^got", len(reader.lines("^got")) + 3)
