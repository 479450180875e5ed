# SPDX-License-Identifier: BSD-3-Clause
"""The package under the newest Python that its README claims, from conda-forge."""
import re

import pytest

from testing import npm
from testkit.hosts import CLIENT

PROGRAM = """
import asyncio, sys, posthaste, posthaste.blocking
def call():
    with posthaste.blocking.Agent(sys.argv[1]) as caller:
        return caller.request("upper", b"hello").data.decode()
async def main():
    provider = posthaste.Agent(sys.argv[1])
    provider.serve("upper", lambda message: message.data.upper())
    async with provider:
        print(await asyncio.to_thread(call), "%d.%d" % sys.version_info[:2])
asyncio.run(main())
"""


@pytest.mark.slow
def test_both_kinds_of_agent_work_without_a_warning(hosts):
    newest, = re.findall(r"CPython 3\.10 to (3\.\d+)", (CLIENT / "README.md").read_text())
    try:
        folder = npm.conda_programs([f"python={newest}"], "the newest Python needs micromamba")
    except npm.MissingProgram as missing:
        pytest.skip(str(missing))
    assert hosts.run("a", folder / "python", "-B", "-W", "error", "-c", PROGRAM, "ROUTER") == \
        f"HELLO {newest}\n"
