# SPDX-License-Identifier: BSD-3-Clause
"""A Python provider rejects the requests that have waited longer than its queue_timeout."""
import subprocess

import pytest

import posthaste
from testkit.hosts import TwoHosts
from testkit.python_programs import Program, Provider, with_agent


# The message "hold" occupies its slot until go_on().
HANDLER = """
    def work(message):
        say(message.data.decode())
        if message.data == b"hold":
            sys.stdin.readline()
    async def in_thread(message):
        await asyncio.to_thread(work, message)
    handle = {}
    """
CALLS = """
    with posthaste.blocking.Agent(ROUTER) as agent:
        for text in b"hold", b"one-way":
            agent.send("job", text, conversation=1, acknowledge=True)
        try:
            agent.request("job", b"rejected", conversation=1, timeout=PATIENCE)
        except posthaste.Failed as error:
            say(error.code, error.delivered)
        agent.send("job", b"last", conversation=1, acknowledge=True)
    """


def busy_provider(hosts, blocking, options, **more):
    return Provider(hosts, HANDLER.format("work" if blocking else "in_thread"), blocking, options,
                    **more)


@pytest.mark.parametrize("blocking, options", [
    (False, "handlers_max=1"), (False, "ordered=True"), (True, "threads=0"), (True, "threads=2")])
def test_a_waiting_request_is_rejected_and_one_way_messages_stay(hosts: TwoHosts, blocking,
                                                                 options):
    provider = busy_provider(hosts, blocking, f"queue_timeout=0.05, {options}")
    assert Program(hosts, "a", CALLS).lines() == ["overloaded False"]
    provider.go_on()
    assert [provider.line() for _ in range(3)] == ["hold", "one-way", "last"]


def test_the_log_names_the_option_after_missed_deadlines(hosts: TwoHosts):
    provider = busy_provider(hosts, False, "handlers_max=1", stderr=subprocess.STDOUT)
    with_agent(hosts, False, """
        await agent.send("job", b"hold", acknowledge=True)
        await asyncio.gather(*(agent.request("job", b"", timeout=0.3) for _ in range(20)),
                             return_exceptions=True)
        """)
    assert provider.line() == "hold" and "queue_timeout" in provider.line()


@pytest.mark.parametrize("seconds", [0, -1, float("nan")])
def test_the_timeout_must_be_positive(seconds):
    with pytest.raises(ValueError, match="queue_timeout"):
        posthaste.Agent("127.0.0.1", queue_timeout=seconds)
