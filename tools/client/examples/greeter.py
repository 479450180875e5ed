# SPDX-License-Identifier: BSD-3-Clause
import asyncio
import sys

import posthaste

agent = posthaste.Agent(sys.argv[1], name="greeter")


@agent.serve("greet/hello")
async def hello(message: posthaste.Message) -> bytes:
    return b"hello " + message.data

asyncio.run(agent.run(handover=True))
