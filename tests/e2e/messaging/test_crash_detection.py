# SPDX-License-Identifier: BSD-3-Clause
"""A process with many providers is killed. Its host is behind a veth pair, because Linux does not
limit the rate of ICMP errors on loopback."""
import pathlib

import pytest

from lab import clock
from testkit.hosts import TwoHosts
from testkit.page import MANUAL, code_blocks
from testkit.python_programs import Program

BURST = 6  # ICMP errors that Linux sends to one address without a pause
RETRY_SECONDS = 0.5  # for the retry and its reply, after the crash is detected
# Each provider has its own name, so that it gets exactly one request.
NAMES = "NAMES = [f'job/{number}' for number in range(int(sys.argv[2]))]"
PROVIDERS = NAMES + """
async def hold(message):
    say("started")
    await asyncio.Event().wait()
async def main():
    agents = [posthaste.Agent(ROUTER) for _ in NAMES]
    for agent, name in zip(agents, NAMES):
        agent.serve(name, hold)
        await agent.__aenter__()
    say("registered")
    await asyncio.Event().wait()
asyncio.run(main())
"""
REPLICA = NAMES + """
async def main():
    agent = posthaste.Agent(ROUTER)
    for name in NAMES:
        agent.serve(name, lambda message: b"replica")
    async with agent:
        say("registered")
        await asyncio.Event().wait()
asyncio.run(main())
"""
CALLER = NAMES + """
async def main():
    async with posthaste.Agent(ROUTER) as agent:
        replies = await asyncio.gather(*(agent.request(name, timeout=PATIENCE, repeat="if-gone")
                                         for name in NAMES))
        say(*(reply.data.decode() for reply in replies))
asyncio.run(main())
"""


def read_setting(hosts: TwoHosts, key: str) -> str:
    with hosts.hosts["b"].entered():
        return pathlib.Path("/proc/sys", *key.split(".")).read_text("ascii").strip()


def seconds_to_recover(hosts: TwoHosts, count: int) -> float:
    """Kills `count` providers that each run a request. A replica must answer all requests."""
    providers = Program(hosts, "b", PROVIDERS, count)
    assert providers.line() == "registered"
    hosts.await_capability(f"job/{count - 1}")
    caller = Program(hosts, "a", CALLER, count)
    assert [providers.line() for _ in range(count)] == ["started"] * count
    assert Program(hosts, "a", REPLICA, count).line() == "registered"
    hosts.await_capability("job/0")
    killed = clock.now()
    providers.process.kill()
    assert caller.line().split() == ["replica"] * count
    return clock.now() - killed


def test_six_crashes_are_detected_with_the_default_rate_limit(hosts, check_time):
    assert read_setting(hosts, "net.ipv4.icmp_ratelimit") == "1000"
    check_time(seconds_to_recover(hosts, BURST), 1 + RETRY_SECONDS, "the retries")


@pytest.mark.slow
def test_many_crashes_are_detected_with_the_settings_of_the_manual(hosts, check_time):
    (settings,) = code_blocks(MANUAL / "cluster.md", "three-machines-agent-hosts")
    for key, value in (line.split(" = ") for line in settings.splitlines()):
        hosts.hosts["b"].sysctl(**{key: value})
        assert read_setting(hosts, key) == value
    check_time(seconds_to_recover(hosts, 48), 1 + RETRY_SECONDS, "the retries")
