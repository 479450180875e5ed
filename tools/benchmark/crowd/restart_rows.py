# SPDX-License-Identifier: BSD-3-Clause
"""The rows in which the router's process ends."""
from collections.abc import Iterator

from benchmark.clients.figures import Figure, at_most
from benchmark.crowd.event import TIME, Event
from benchmark.crowd.scene import Scene
from lab.namespaces import wait_until


def recovery(scene: Scene, event: Event) -> tuple[float, str]:
    """Ends the event. Returns its seconds until 99 % were served, and the details."""
    scene.await_served(0.99)
    most = event.seconds()
    scene.await_served()
    everyone = event.seconds()
    event.end()
    return most, (f"all after {everyone:.1f} s; {event.grown('registrations')} registered again; "
                  f"the router has {scene.home.agents()}")


def replace(scene: Scene) -> Iterator[Figure]:
    scene.fill()
    old = scene.home.router.launched()
    scene.lab.processes.append(old)
    event = Event(scene)
    yield Figure(TIME, scene.home.start("--replace"), None, "until the new process answers")
    wait_until(lambda: old.poll() is not None, scene.plan.patience, "the end of the old process")
    if old.returncode != 0:
        raise RuntimeError(f"the old process exited with status {old.returncode}")
    event.mark()
    _, told = recovery(scene, event)
    yield Figure("gap in forwarding, s", event.gap(), at_most(2), f"served: {told}")
    yield from event.figures()


def stop(scene: Scene) -> Iterator[Figure]:
    scene.fill()
    event = Event(scene, probes=False)
    took = scene.home.stop()
    event.end()
    yield Figure(TIME, took, at_most(3), "from SIGTERM, with the drain")
    yield from event.figures()


def start(scene: Scene) -> Iterator[Figure]:
    """After an orderly stop, which may be that of the previous row."""
    if scene.home.router.running or scene.crowd.counts()["size"] == 0:
        scene.fill()
        scene.home.stop()
    event = Event(scene)
    yield Figure(TIME, scene.home.start(), None, "until it answers")
    most, told = recovery(scene, event)
    yield Figure("until 99 % are served, s", most, None, told)
    yield Figure("until messages flow, s", event.gap(), None)
    yield from event.figures()


def crash(scene: Scene) -> Iterator[Figure]:
    scene.fill()
    event = Event(scene)
    scene.home.router.kill()
    scene.crowd.until(lambda counts: not counts["link"], scene.plan.patience, "the link's loss")
    event.mark()
    scene.home.start()
    started = event.seconds()
    most, told = recovery(scene, event)
    yield Figure(TIME, most, None if scene.kind.key_ids else at_most(20),
                 f"from SIGKILL until 99 % are served; {told}")
    yield Figure("until messages flow, s", event.gap(), None,
                 f"the new process answered after {started:.1f} s")
    yield from event.figures()


def leases(scene: Scene) -> Iterator[Figure]:
    """A start renews all stored leases at once, so they end together."""
    scene.fill()
    home = scene.home
    scene.crowd.tell("vanish")
    home.router.kill()
    home.start()
    event = Event(scene, probes=False)
    held = seen = 0
    began = 0.0

    def all_ended() -> bool:
        nonlocal held, seen, began
        seen = home.agents()
        if seen >= held:
            held, began = seen, event.seconds()
        return seen == 0 and home.has_published()
    home.until(all_ended, "the end of all leases")
    took = event.seconds() - began
    event.end()
    if held == 0:
        raise RuntimeError("the router had no agents after its start")
    yield Figure(TIME, took, None, f"from the first to the last of {held} leases")
    yield from event.figures()
