# SPDX-License-Identifier: BSD-3-Clause
"""The faults of the history check, by their names."""
from __future__ import annotations

import dataclasses
import re
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from lab.site import Site
from lab.site_faults import Fault, Faults

from .agents import MOVING_HOSTS, Processes
from .ways import REVOKED_TENANT, ROUTERS, Damage

NO_FAULT = "none"
GAP_SECONDS, LINK_GAP_SECONDS = 2.5, 1.0
BRIEF_SECONDS = 4.0
BEYOND_TIMEOUT_SECONDS = 12.0  # some calls begin and time out within the fault
BEYOND_LEASE_SECONDS = 40.0
ROLES = ("restarting", "moving", "other agents")  # see Roster

Inject = Callable[[Any, Any], Fault]  # takes the Site and the Processes


@dataclasses.dataclass(frozen=True)
class Kind:
    name: str
    inject: Inject
    damage: Damage = Damage()
    seconds: float = 7.0  # the least time for which it lasts
    gap_goal: float = GAP_SECONDS
    needs: tuple[object, ...] = ()  # routers and roles whose processes no other fault may touch
    pairs: bool = True
    only_in_rack: bool = False
    routers_min: int = 1  # only needed if the name does not imply it
    pair_weight: int = 1  # how often it is drawn for a pair, relative to other kinds
    is_routine: bool = False  # planned work, which causes no outage notice and no failed listing

    def fits(self, routers: int) -> bool:
        """Whether a cluster of this size has all routers that the fault needs."""
        named = map(int, re.findall(r"\br(\d)\b", self.name))
        return routers >= max((self.routers_min, *named))

    def goes_with(self, other: Kind) -> bool:
        return self != other and self.pairs and other.pairs and not {*self.needs} & {*other.needs}


def of_site(method: Callable[..., Fault], *arguments: object) -> Inject:
    return lambda site, _: getattr(site.faults, method.__name__)(*arguments)


def links_of(router: int) -> tuple[tuple[int, int], ...]:
    return tuple((router, other) for other in ROUTERS if other != router)


def reload_all(site: Site, _: Processes) -> Fault:
    expression = site.lab.dice.randbytes(8).hex()
    return site.faults.reconfigure({"policy more": {"expression": expression, "action": "count"}},
                                   *site.numbers)


def flap_edge(site: Site, _: Processes) -> Fault:
    for _turn in range(6):
        with site.faults.cut(1, "edge"):
            site.lab.clock.let_pass(1.5)
        site.lab.clock.let_pass(1.5)
    return Fault()


def rebind_silently(site: Site, _: Processes) -> Fault:
    """As with a firewall, datagrams to the old ports cause no "port unreachable"."""
    silent = site.faults.drop('iifname "gw" icmp type destination-unreachable icmp code 3')
    site.faults.nat_rebinding()
    return silent


def cut_all_power(site: Site, agents: Processes) -> Fault:
    routers = site.faults.kill(*site.numbers)
    for name in agents.roster.names:
        agents.kill(name)
    return Fault(*(partial(agents.start, name) for name in agents.roster.names), routers.undo)


def restart(_: Site, agents: Processes) -> Fault:
    agents.restart(agents.roster.restarting)
    return Fault()


def close_in_turn(site: Site, agents: Processes) -> Fault:
    for name in (agents.roster.restarting, *site.lab.dice.sample(agents.roster.names, 2)):
        agents.close_with_backlog(name)
        agents.restart(name)
        site.lab.clock.let_pass(GAP_SECONDS)
    return Fault()


def reschedule(new_key: bool, site: Site, agents: Processes) -> Fault:
    """The agent's host fails, and the agent starts on another one."""
    name = agents.roster.moving
    failed = site.faults.link_down(f"h{agents.hosts[name]}")
    agents.kill(name)
    agents.hosts[name], = set(MOVING_HOSTS) - {agents.hosts[name]}
    if new_key:
        agents.key_file(name).unlink()
    agents.start(name)
    return failed


def after_move(router: int, inject: Inject, site: Site, agents: Processes) -> Fault:
    """An orderly restart of a router first moves its agents to their second routers."""
    site.faults.stop(router).undo()
    return inject(site, agents)


def die_at_backup(site: Site, agents: Processes) -> Fault:
    """Agents at the shared address die while router 2 serves it, and start again under router 1.

    An outage first raises their epochs above those of new processes. Router 2 keeps their sessions,
    because each "port unreachable" goes to the shared address."""
    names = agents.roster.sharing
    with site.faults.kill(*site.numbers):
        site.lab.clock.let_pass(BRIEF_SECONDS)
    site.await_cluster()
    site.lab.clock.let_pass(GAP_SECONDS)
    paused = site.faults.pause(1)
    site.lab.clock.let_pass(BRIEF_SECONDS)
    with site.faults.drop("icmp type destination-unreachable"):  # pings would cause one at once
        for name in names:
            agents.kill(name)
        paused.undo()
        site.await_cluster()
    return Fault(*(partial(agents.start, name) for name in names))


def process_faults() -> Iterator[Kind]:
    for n in (1, 2):
        kind = partial(Kind, damage=Damage(down=(n,)), needs=(n,))
        yield kind(f"kill r{n}", of_site(Faults.kill, n))
        yield kind(f"stop r{n}", of_site(Faults.stop, n), seconds=2.0, is_routine=True)
        yield kind(f"replace r{n}", of_site(Faults.replace, n), seconds=BRIEF_SECONDS,
                   is_routine=True)
        yield kind(f"pause r{n}", of_site(Faults.pause, n), seconds=3.0)
        yield kind(f"long pause r{n}", of_site(Faults.pause, n), seconds=BEYOND_LEASE_SECONDS,
                   pairs=False)
        yield Kind(f"r{n} starts without mgmt", of_site(Faults.start_without, n, "mgmt"),
                   Damage(not_joined=(n,)), needs=(n,))
    for n in (1, 3):
        yield Kind(f"r{n} lacks a secret", of_site(Faults.lack_secret, n, REVOKED_TENANT),
                   Damage(no_secret=(n,)), needs=(n,))
    yield Kind("reload", reload_all, seconds=2.0, needs=ROUTERS, is_routine=True)
    yield Kind("power cut of routers", lambda site, _: site.faults.kill(*site.numbers),
               Damage(down=ROUTERS), needs=ROUTERS)
    yield Kind("power cut of all", cut_all_power, Damage(down=ROUTERS, restarted=ROLES),
               BRIEF_SECONDS, needs=(*ROUTERS, *ROLES))


def network_faults() -> Iterator[Kind]:
    for network, n, damage in (("edge", 1, Damage(no_edge=(1,))), ("edge", 3, Damage(no_edge=(3,))),
                               ("fabric", 1, Damage(no_links=links_of(1))),
                               ("mgmt", 1, Damage(no_management=(1,)))):
        yield Kind(f"{network} r{n} cut", of_site(Faults.cut, n, network), damage)
        yield Kind(f"{network} r{n} cannot send", of_site(Faults.cannot_send, n, network), damage)
        yield Kind(f"{network} r{n} cannot hear", of_site(Faults.cannot_hear, n, network), damage)
    yield Kind("fabric r2 cut", of_site(Faults.cut, 2, "fabric"), Damage(no_links=links_of(2)))
    yield Kind("fabric r1 loses carrier", of_site(Faults.link_down, "f1"),
               Damage(no_links=links_of(1)))
    yield Kind("edge r1 flaps", flap_edge, Damage(no_edge=(1,)), 0.0)
    yield Kind("all networks r1 cut", of_site(Faults.cut, 1, "edge", "fabric", "mgmt"),
               Damage(down=(1,), no_edge=(1,)))
    for link in ((1, 3), (1, 2)):
        yield Kind("fabric link r{}-r{}".format(*link), of_site(Faults.cut_between, *link),
                   Damage(no_links=(link,)), gap_goal=LINK_GAP_SECONDS)
    lasting = partial(Kind, seconds=BEYOND_TIMEOUT_SECONDS)
    yield lasting("5% loss", of_site(Faults.loss, 5))
    yield lasting("fabric MTU 1400 at the ports", of_site(Faults.port_mtu, 1400))
    yield lasting("fabric MTU 1400 on the way", of_site(Faults.path_mtu, 1400))
    yield lasting("fabric MTU 1200 on the way", of_site(Faults.path_mtu, 1200))
    yield lasting("edge MTU 1300 on the way", of_site(Faults.path_mtu, 1300, "edge"))
    yield lasting("gateway MTU 1400 with ICMP", of_site(Faults.gateway_mtu, 1400))
    yield Kind("NAT rebinding", rebind_silently, seconds=BRIEF_SECONDS)
    yield Kind("NAT rebinding with ICMP", of_site(Faults.nat_rebinding), seconds=BRIEF_SECONDS)
    yield Kind("new gateway MAC", of_site(Faults.new_gateway_mac), seconds=BRIEF_SECONDS)
    yield Kind("foreign VRRP group", of_site(Faults.foreign_vrrp_group))


def rack_faults() -> Iterator[Kind]:
    """One of two links fails. The other one works, so they do no damage."""
    kind = partial(Kind, gap_goal=LINK_GAP_SECONDS, only_in_rack=True)
    for n in (1, 3):
        yield kind(f"bond member r{n} loses carrier", of_site(Faults.active_member_down, n),
                   needs=(n,))
    yield kind("second fabric r2 loses carrier", of_site(Faults.link_down, "f2b"))
    yield kind("second fabric stops",
               of_site(Faults.drop, *(f'iifname "f{n}b"' for n in ROUTERS)), pairs=False)


def agent_faults() -> Iterator[Kind]:
    def kind(name: str, inject: Inject, role: str, *routers: int, pairs: bool = True) -> Kind:
        return Kind(name, inject, Damage(down=routers, restarted=(role,)), BRIEF_SECONDS,
                    needs=(role, *routers), pairs=pairs, routers_min=max(routers, default=1))
    elsewhere = partial(reschedule, False)
    yield kind("provider restarts", restart, "restarting")
    yield kind("provider restarts after a move", partial(after_move, 3, restart), "restarting", 3)
    yield Kind("agents close with a backlog", close_in_turn, Damage(restarted=ROLES), 0.0,
               needs=ROLES, is_routine=True)
    yield kind("agent rescheduled", elsewhere, "moving")
    yield kind("agent rescheduled after a move", partial(after_move, 1, elsewhere), "moving", 1)
    yield Kind("shared agents restart after a move", die_at_backup, Damage(down=ROUTERS), 0.0,
               pairs=False, routers_min=2)
    # Another key is rightly refused while the holder's router cannot be asked.
    yield kind("agent rescheduled with a new key", partial(reschedule, True), "moving",
               pairs=False)


KINDS = {kind.name: kind for kind in (
    Kind(NO_FAULT, lambda *_: Fault(), pairs=False, is_routine=True), *process_faults(),
    *network_faults(), *rack_faults(), *agent_faults())}
