# SPDX-License-Identifier: BSD-3-Clause
"""A reload takes a right away while a stream uses it. The right is gone within 3 s, and a router
that has missed the reload does not bring it back."""
from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from history.faults import Kind
from history.ways import Damage
from lab.site import edge_address
from lab.site_faults import Fault

from ..agents import VirtualProcesses
from ..scenario import Scenario
from ..virtual_site import VirtualSite

REVOCATION_SECONDS = 3.0


def revoke(right: str, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    secret = site.secret_files["d"] = site.new_secret("d")
    tenant = site.faults.reconfigure(
        {"tenant d": {"secret_file": secret, "ids": "d111*", "accept_from": "a"}}, *site.numbers)
    provider = agents.guest("revoked", tenant="d").opened()
    caller = agents.guest("caller", may_fail=True)
    stream = caller.call("paced", provider.name, 20_000, 7.0)
    agents.clock.let_pass(1.0)
    agents.record.require(stream.arrivals and not stream.outcome, "timeout",
                          f"{stream.label} does not run")
    keys = {"secret": {"secret_file": site.new_secret("d2")}, "tenant": None,
            "access": {"accept_from": "b"}}[right]
    change = site.faults.reconfigure({"tenant d": keys}, *site.numbers)
    limit = agents.clock.now() + REVOCATION_SECONDS
    agents.clock.wait_until(lambda: stream.outcome, what="the end of the stream", pause=0.25)
    # To its caller, a provider without a secret may look like a host that has gone silent.
    last_part = min((span.begin for span, call in agents.record.pauses
                     if call is stream and span.end == stream.end and right != "access"),
                    default=stream.end)
    agents.record.require(last_part <= limit, "revoked", f"{stream.label} has gone on")
    late = caller.call("request", provider.name, timeout=1.0)
    agents.clock.let_pass(1.0)
    agents.record.require(not late.arrivals, "revoked", f"{late.label} has arrived")
    return Fault(caller.kill, provider.kill, change.undo, tenant.undo)


def return_with_secret(number: int, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    secret = site.secret_files["d"] = site.new_secret("d")
    tenant = site.faults.reconfigure(
        {"tenant d": {"secret_file": secret, "ids": "d111*", "accept_from": "a"}}, *site.numbers)
    provider = agents.guest("revoked", edge_address(number), tenant="d").opened()
    caller = agents.guest("caller", edge_address(1), may_fail=True).opened()
    stopped = site.faults.stop(number)
    change = site.faults.reconfigure({"tenant d": {"secret_file": site.new_secret("d2")}},
                                     *(other for other in site.numbers if other != number))
    call = caller.call("request", provider.name, timeout=REVOCATION_SECONDS)
    stopped.undo()
    agents.clock.let_pass(REVOCATION_SECONDS)
    router = site.routers[number]
    agents.record.require(not call.arrivals, "revoked", f"{call.label} has arrived")
    agents.record.require("secret_revoked" in router.findings(), "revoked",
                          f"{router.name} accepts the secret")
    return Fault(caller.kill, provider.kill, change.undo, tenant.undo)


def kinds(_: Scenario) -> Iterator[Kind]:
    for right in ("secret", "tenant", "access"):
        yield Kind(f"reload removes the {right}", partial(revoke, right), seconds=0.0, pairs=False)
    yield Kind("r2 returns with a revoked secret", partial(return_with_secret, 2),
               Damage(down=(2,)), 0.0, pairs=False)
