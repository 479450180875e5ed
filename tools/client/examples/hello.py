# SPDX-License-Identifier: BSD-3-Clause
import asyncio
import sys

import posthaste


async def main() -> None:
    async with posthaste.Agent(sys.argv[1]) as agent:
        answer = await agent.request("greet/hello", b"Ada", timeout=2)
        print(repr(answer.data.decode(errors="replace"))[1:-1])  # escapes control characters

asyncio.run(main())
