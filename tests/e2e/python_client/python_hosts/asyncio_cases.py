# SPDX-License-Identifier: BSD-3-Clause
"""An application's tests under pytest-asyncio: each has its own event loop."""
import os

import pytest
import pytest_asyncio

import posthaste

AGENT = posthaste.Agent(os.environ["ROUTER"])


@pytest_asyncio.fixture(name="agent")
async def open_agent():
    async with AGENT:
        yield AGENT


@pytest.mark.asyncio
@pytest.mark.parametrize("number", range(200))
async def test_a_greeting(agent, number):
    assert (await agent.request("greet/hello", b"%d" % number)).data == b"hello %d" % number
