# SPDX-License-Identifier: BSD-3-Clause
"""Prints the error and its `delivered` for each case of DELIVERED in test_javascript.py."""
import asyncio
import json
import os

import posthaste


async def report(name, call):
    try:
        await call
    except posthaste.PosthasteError as error:
        print(json.dumps([name, type(error).__name__, error.delivered]))


async def read(caller, name, **options):
    async for _ in caller.stream(name, **options):
        pass


async def main():
    started, release = asyncio.Event(), asyncio.Event()

    async def fails(_):
        raise posthaste.Failed("no", code="overloaded")

    async def waits(_):
        started.set()
        await release.wait()

    async def streams(message):
        await provider.reply_part(message, b"one")
        await release.wait()

    router = os.environ["ROUTER"]
    provider, caller = posthaste.Agent(router), posthaste.Agent(router)
    busy = posthaste.Agent(router, handlers_max=1, queue_timeout=0.05)
    for handler in fails, waits, streams:
        provider.serve(handler.__name__, handler)
    busy.serve("busy", waits)
    async with provider, busy:
        async with caller:
            running = asyncio.ensure_future(caller.request("busy"))
            await started.wait()
            await report("handler failure", caller.request("fails"))
            await report("urgent handler failure", caller.request("fails", priority="high"))
            await report("queue timeout", caller.request("busy"))
            await report("no provider", caller.request("absent"))
            await report("timeout", caller.request("waits", timeout=0.3))
            await report("part timeout", read(caller, "waits", part_timeout=0.3))
            await report("timeout after a part", read(caller, "streams", timeout=1))
            await report("part timeout after a part", read(caller, "streams", part_timeout=1))
        await report("closed while running", running)
        await report("closed before", caller.request("fails"))
        release.set()


if __name__ == "__main__":
    asyncio.run(main())
