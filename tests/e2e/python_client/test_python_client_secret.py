# SPDX-License-Identifier: BSD-3-Clause
"""The option `secret` of the Python agents."""
import pytest

from e2e.python_client.one_host import OneHost
from lab.namespaces import wait_until
from testkit.python_programs import BOTH_AGENTS, Program

OLD, NEW = "a" * 32, "b" * 256


@pytest.fixture(name="shop")
def router_with_a_tenant(lab, build):
    return OneHost(lab, build, {"shop": OLD})


@BOTH_AGENTS
def test_a_secret_is_text_bytes_or_a_function_and_is_never_shown(shop, blocking):
    opening = "with posthaste.blocking.Agent" if blocking else "async with posthaste.Agent"
    assert Program(shop, "a", f"""
        async def tenant_with(secret):
            {opening}(ROUTER, secret=secret) as agent:
                assert "aaaaaaaa" not in repr(agent) + repr(vars(agent))
                return {"" if blocking else "await"} agent.tenant_of(agent.id)
        old = {OLD!r}
        for secret in (old, old.encode(), lambda: old + "\\n", "c" * 32, "short", "a " + old,
                       lambda: 1 / 0):
            say(outcome(asyncio.run, tenant_with(secret)))
        for options in dict(secret=7), dict(secret=old, secret_file="file"):
            try:
                posthaste.Agent(ROUTER, **options)
            except TypeError:
                say("TypeError")
        """).lines() == ["shop"] * 3 + ["Refused"] + ["IdentityError"] * 3 + ["TypeError"] * 2


def test_a_function_rotates_the_secret_of_an_agent_that_makes_no_calls(shop):
    program = Program(shop, "a", f"""
        secrets, states = [{OLD!r}], []
        with posthaste.blocking.Agent(ROUTER, secret=lambda: secrets[-1],
                                      on_state=lambda state, _: states.append(state)):
            secrets.append({NEW!r})
            say("changed")
            input()
            say(*states)
        """)
    assert program.line() == "changed"
    (shop.lab.folder / "shop").write_text(f"{OLD}\n{NEW}\n")
    shop.router.command("reload")
    wait_until(lambda: shop.router.command("tenant")["secrets"][1]["tokens"] == 1)
    program.go_on()
    assert program.lines() == ["registered"]
