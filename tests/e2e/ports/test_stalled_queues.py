# SPDX-License-Identifier: BSD-3-Clause
"""Repairs of emulated NICs and bond members whose transmit queue hangs."""
from __future__ import annotations

import pytest

from lab.laboratory import Laboratory
from lab.namespaces import link, wait_until
from lab.router import Router, af_packet

pytestmark = pytest.mark.slow
MEMBERS = ("e0", "e1")
# With a polled port, an idle worker sleeps even while it has a transmit backlog. This saves CPU.
POLLED_PORT = ("port polled", {"device": "net_null0,no-rx=1", "addresses": "10.9.0.1/24"})


def await_path(router: Router) -> None:
    wait_until(lambda: router.command("show", "routers")[0]["path"] == "up"
               and "tx_stalled" not in router.findings(), what=router.findings, pause=0.1)


def router_with_peer(lab: Laboratory, bond: str | None) -> Router:
    spaces = [lab.namespace(name) for name in ("r1", "r2")]
    for space in spaces:
        space.disable_ipv6()
    for member in MEMBERS:
        link(spaces[0], member, spaces[1], member)
    device = ({"bond": bond, "members": [af_packet(member) for member in MEMBERS]} if bond
              else {"device": af_packet("e0")})
    routers: list[Router] = [lab.router(f"r{number}", [
        ("port fabric", {**device, "role": "fabric", "addresses": f"10.0.0.{number}/24"}),
        ("router other", {"address": f"10.0.0.{3 - number}"}),
        *([POLLED_PORT] if number == 1 else [])], space, card="ice").start()
        for number, space in enumerate(spaces, 1)]
    await_path(routers[0])
    return routers[0]


@pytest.mark.parametrize("bond", ["active-backup", "lacp"])
def test_a_hung_bond_member_is_restarted_and_rejoins(lab: Laboratory, bond: str) -> None:
    router = router_with_peer(lab, bond)

    def is_whole() -> bool:
        return {row["state"] for row in router.command("show", "bonds")} <= {"active", "standby"}
    wait_until(is_whole)
    router.order_card("queue-stalls")
    router.await_logged("member e0 was restarted", seconds=120)
    wait_until(lambda: is_whole() and "tx_stalled" not in router.findings(), what=router.findings)
    assert "member e1 was" not in router.log_text() and "was reset" not in router.log_text()


def test_an_unrepairable_member_stays_out_while_another_works(lab: Laboratory) -> None:
    space, switch = lab.namespace("r"), lab.namespace("switch")
    for member in MEMBERS:
        link(space, member, switch, member)
    router = lab.router("r", [
        ("port fabric", {"bond": "active-backup", "members": list(map(af_packet, MEMBERS)),
                         "role": "fabric", "addresses": "10.0.0.1/24"}),
        ("router other", {"address": "10.0.0.2"}), POLLED_PORT], space, card="ice").start()

    def await_states(*states: str) -> None:
        wait_until(lambda: tuple(row["state"] for row in router.command("show", "bonds")) == states,
                   pause=0.2)
    switch.ip("link", "set", "dev", "e1", "down")  # so that e0 is active again after each repair
    await_states("active", "no_link")
    router.order_card("queue-breaks")
    router.await_logged("member e0 was restarted")
    router.await_logged("member e0 was reset")
    await_states("active", "no_link")
    switch.ip("link", "set", "dev", "e1", "up")
    await_states("failed", "active")
    assert "member e0 is excluded" in router.findings()["bond_member_down"]
    switch.ip("link", "set", "dev", "e1", "down")
    await_states("active", "no_link")


def test_a_nic_is_reset_only_after_pause_frames_stop(lab: Laboratory) -> None:
    router = router_with_peer(lab, None)
    router.order_card("pause")
    router.order_card("queue-hangs")
    flushes: set[int] = set()

    def has_stalled_for_long() -> bool:
        flushes.add(router.ports()["fabric"]["tx_flushed"])
        return len(flushes) > 11
    wait_until(has_stalled_for_long, pause=0.2)
    assert "a transmit queue hangs" not in router.log_text()
    router.order_card("resume")
    router.await_logged("the device was restarted")
    router.await_logged("the device was reset")
    await_path(router)
