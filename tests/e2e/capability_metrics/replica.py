# SPDX-License-Identifier: BSD-3-Clause
"""A provider of tool/search: replica.py ROUTER NAME FAILURES. It fails FAILURES of every five
requests, and logs each outcome. With the name "planner", it offers tool/plan, which calls it."""
import asyncio
import os
import sys

import posthaste

ROUTER, NAME, FAILURES = sys.argv[1:]
agent = posthaste.Agent(ROUTER, name=NAME)
served = 0


async def search(_: posthaste.Message) -> bytes:
    global served
    fails = served % 5 < int(FAILURES)
    served += 1
    os.write(2, b"> failed\n" if fails else b"> ok\n")
    if fails:
        raise posthaste.Failed("no index")
    return b"found"


async def plan(message: posthaste.Message) -> bytes:
    try:
        return (await agent.request("tool/search", message.data, timeout=60)).data
    except posthaste.Failed:
        return b"fallback"


if NAME == "planner":
    agent.serve("tool/plan", plan)
else:
    agent.serve("tool/search", search)
asyncio.run(agent.run())
