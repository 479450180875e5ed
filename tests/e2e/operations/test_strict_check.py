# SPDX-License-Identifier: BSD-3-Clause
"""`check --strict` has no advice for a router with default settings and agents behind a gate."""
import pytest

from lab.keyed import write_secrets
from testkit.gate_ends import GateHost

AGENT = ("asyncio.run(posthaste.Agent(sys.argv[1], secret_file=(sys.argv[2:] or [None])[0], "
         "on_state=lambda state, _: say(state)).run())")


@pytest.mark.product_defaults
@pytest.mark.parametrize("tenants, subjects", [
    ([], []), (["default"], []), (["default", "backend"], ["default"])], ids=str)
def test_only_a_router_that_separates_agents_advises_about_gates(lab, tenants, subjects):
    files = [write_secrets(lab.folder / name, name * 8) for name in tenants]
    host = GateHost(lab, [(f"tenant {file.name}", {"secret_file": file}) for file in files],
                    addresses=["127.0.0.1"])
    host.start_python(AGENT, host.gate().url, *files[:1]).await_line("registered")
    assert [each["subject"] for each in host.router.command("check")["advice"]] == subjects
