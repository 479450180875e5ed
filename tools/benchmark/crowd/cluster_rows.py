# SPDX-License-Identifier: BSD-3-Clause
"""The rows with a second router, and those of memory."""
import functools
import select
import subprocess
import sys
import time
from collections.abc import Iterator

from benchmark.clients.figures import Figure, at_most
from benchmark.crowd.event import TIME, Event, longest_cycle
from benchmark.crowd.plan import Plan
from benchmark.crowd.scene import HOME_ADDRESS, Box, Kind, Scene
from lab.laboratory import Laboratory

SMALL_AGENTS = 100
MIB = 2**20


@functools.cache
def empty_routers(plan: Plan) -> dict[str, int]:
    """The resident bytes of both routers without agents and store, by name. Their ports differ."""
    with Laboratory(plan.build) as lab:
        scene = Scene(lab, plan, Kind("", "none"))
        scene.run_router()
        scene.guest.start()
        return {box.router.name: box.resident_bytes() for box in (scene.home, scene.guest)}


def bytes_of_agent(box: Box, plan: Plan, goal: int, where: str) -> Figure:
    resident = box.resident_bytes()
    empty = empty_routers(plan.with_agents(SMALL_AGENTS))[box.router.name]
    return Figure(f"bytes of a {where} agent", round((resident - empty) / plan.agents),
                  at_most(goal), f"{resident / MIB:.0f} MiB resident; an empty small router has "
                  f"{empty / MIB:.0f}")


def let_join(scene: Scene) -> float:
    """Returns the seconds from the command until the running guest has all agents."""
    guest, began = scene.guest, time.monotonic()
    guest.command("cluster", "join", HOME_ADDRESS)
    guest.until(lambda: guest.routes() >= scene.plan.agents and guest.has_published(),
                "all agents at the guest")
    return time.monotonic() - began


def with_guest(scene: Scene) -> None:
    scene.fill()
    if not scene.guest.router.running:
        scene.guest.start()
        let_join(scene)


def local_memory(scene: Scene) -> Iterator[Figure]:
    scene.fill()
    yield bytes_of_agent(scene.home, scene.plan, 1_100, "local")


def remote_memory(scene: Scene) -> Iterator[Figure]:
    with_guest(scene)
    yield bytes_of_agent(scene.guest, scene.plan, 600, "remote")


def join(scene: Scene) -> Iterator[Figure]:
    scene.fill()
    scene.guest.start()
    event, control = Event(scene), scene.guest.control_seconds()
    took = let_join(scene)
    event.end()
    yield Figure(TIME, took, None, f"{scene.guest.control_seconds() - control:.2f} s of the "
                 "guest's control thread")
    yield from event.figures()


def leave(scene: Scene) -> Iterator[Figure]:
    """The router with the agents leaves, and the guest forgets it."""
    def has_left() -> bool:
        return any(peer["name"] == "home" and peer["status"] == "left"
                   for peer in guest.command("show", "peers")["peers"])

    def has_forgotten() -> bool:
        return guest.command("show", "memory")["routes"]["used"] == 0 and guest.has_published()
    with_guest(scene)
    guest = scene.guest
    event = Event(scene)
    scene.home.command("cluster", "leave")
    guest.until(has_left, "the leave notification")
    known = event.seconds()
    guest.command("cluster", "force-leave", "home", prune=True)
    guest.until(has_forgotten, "an empty route table at the guest")
    took = event.seconds()
    event.end()
    guest.router.kill()
    yield Figure(TIME, took, None, f"until the guest has no route; it knew after {known:.1f} s")
    yield from event.figures()


def start_peer(scene: Scene) -> None:
    """It takes the place of `home`. The kernel answers ARP for its fabric address."""
    scene.space.address("fabric1", "10.0.0.1/24")
    command = scene.space.command(scene.lab.build / "tools/benchmark/crowd/crowd-peer",
                                  scene.home.router.ini, scene.plan.agents, scene.kind.lists)
    peer = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, text=True, start_new_session=True)
    scene.lab.processes.append(peer)
    print(f"crowd: the peer has pid {peer.pid}", file=sys.stderr)
    assert peer.stdout
    if not select.select([peer.stdout], [], [], scene.plan.patience)[0]:
        raise TimeoutError(f"the claims of the peer: not within {scene.plan.patience} s")
    if (line := peer.stdout.readline().strip()) != "ready":
        raise RuntimeError(line or "the peer exited")


def remote(scene: Scene) -> Iterator[Figure]:
    guest = scene.guest
    start_peer(scene)
    guest.router.configure([*scene.guest_sections, ("port fabric2", {"path_timeout_ms": 0})])
    guest.start()
    control = guest.control_seconds()
    took = let_join(scene)
    guest.note_cycles()
    providers = guest.command("show", "capabilities", limit=1)["providers"]
    yield Figure(TIME, took, None, f"{guest.control_seconds() - control:.2f} s of the guest's "
                 f"control thread; it has {guest.routes()} routes and {providers} providers")
    yield bytes_of_agent(guest, scene.plan, 730 if scene.plan.small_table else 600, "remote")
    yield longest_cycle(guest)
