# SPDX-License-Identifier: BSD-3-Clause
"""Python calls whose router may not know all providers raise Incomplete, which names the cause."""
import subprocess
import sys

import pytest

import lab.laboratory  # noqa: F401  (it puts the package on the search path)
import posthaste
import posthaste_client
from lab.timing import HANG_SECONDS
from testkit.hosts import CLIENT
from testkit.incomplete_router import IncompleteRouter

CALLS = {
    "providers": lambda agent, name, timeout: agent.providers(name, timeout=timeout),
    "gather": lambda agent, name, timeout: agent.gather(name, timeout=timeout),
    "request": lambda agent, name, timeout: agent.request(name, b"", timeout=timeout),
    "stream": lambda agent, name, timeout: [*agent.stream(name, b"", timeout=timeout)],
    "post": lambda agent, name, timeout: agent.post(name, b"", timeout=timeout).result()}


@pytest.fixture(name="address")
def address_of_a_router(build):  # pylint: disable=unused-argument
    with IncompleteRouter() as router:
        yield f"127.0.0.1:{router.port}"


@pytest.mark.parametrize("call", CALLS)
@pytest.mark.parametrize("name, timeout, text", [
    ("starting", 0.5, "is starting"), ("full", None, "is full.*posthastectl check")])
def test_a_call_names_the_cause(address, call, name, timeout, text):
    with posthaste.blocking.Agent(address) as agent:
        with pytest.raises(posthaste.Incomplete, match=f"{text}.*for {name}") as caught:
            CALLS[call](agent, name, timeout)
        assert caught.value.delivered is False and isinstance(caught.value, posthaste.NoAnswer)
        with pytest.raises(posthaste.NoProvider):
            agent.request("mistyped", b"", timeout=HANG_SECONDS)


def test_flush_and_close_name_the_cause(address):
    agent = posthaste.blocking.Agent(address)
    agent.open()
    agent.send("full", b"", to_all=True)
    with pytest.raises(posthaste.Incomplete, match="not all subscribers.*is full") as caught:
        agent.flush(1)
    assert caught.value.delivered is None
    with pytest.raises(posthaste.Undelivered, match="not all subscribers.*is full"):
        agent.close(0.1)


def test_the_basic_client_waits_until_its_router_is_complete():
    with IncompleteRouter(refusals=3) as router, \
            posthaste_client.Agent("127.0.0.1", port=router.port) as agent:
        assert agent.query("starting") == [] and router.refusals == 0


def test_the_command_names_the_cause(address, build):
    ended = subprocess.run(
        [sys.executable, "-m", "posthaste", "--router", address, "request", "full", "x"],
        env={"PYTHONPATH": CLIENT, "POSTHASTE_LIBRARY": build / "tools/client/c/libposthaste.so"},
        capture_output=True, text=True, timeout=HANG_SECONDS, check=False)
    assert ended.returncode == 3 and "is full" in ended.stderr
