# SPDX-License-Identifier: BSD-3-Clause
"""The rows in which one router keeps running."""
import os
import time
from collections.abc import Callable, Iterator
from functools import partial

from benchmark.clients.figures import Figure, at_least, at_most
from benchmark.common import usage
from benchmark.crowd.event import TIME, Event
from benchmark.crowd.scene import Scene
from lab.clock import REAL_CLOCK

CHURN = 1_000  # agents a second
PROVIDER_TURNS = 9
PROVIDER_WINDOW = 256
SHOWN = ("agents", "capabilities", "config", "discovery", "drops", "gossip", "lcores", "lookup",
         "memory", "neighbours", "peers", "ports", "refusals", "routers", "routes", "store",
         "top", "topology", "conflicts")


def fill(scene: Scene) -> Iterator[Figure]:
    scene.run_router()
    event, control = Event(scene, probes=False), scene.home.control_seconds()
    took = scene.resize(scene.plan.agents)
    event.end()
    each = (scene.home.control_seconds() - control) / scene.plan.agents
    yield Figure(TIME, took, None, f"{scene.plan.agents / took:.0f} per second, on "
                 f"{event.after['hosts']} hosts; {each * 1e6:.1f} us of the control thread each")
    yield from event.figures()


def idle(scene: Scene) -> Iterator[Figure]:
    """A worker's busy time is by the clock, so the crowd must not interrupt it."""
    def sample() -> tuple[float, float, float]:
        return (time.monotonic(), scene.home.metric("posthaste_worker_busy_seconds_total"),
                scene.home.control_seconds())
    scene.fill()
    scene.crowd.tell("mark")
    scene.await_served()  # now each agent knows its interval
    scene.crowd.pin({scene.plan.cores[0]})
    event, first = Event(scene, probes=False), sample()
    REAL_CLOCK.let_pass(scene.plan.seconds)
    seconds, busy, control = (last - begun for last, begun in zip(sample(), first))
    event.end()
    scene.crowd.pin(os.sched_getaffinity(0))
    beats = event.grown("heartbeats")
    yield Figure("share of one worker", busy / seconds, at_most(0.05),
                 f"{beats / seconds:.0f} heartbeats/s, {busy / max(beats, 1) * 1e6:.2f} us "
                 f"each; interval {event.after['interval_ms']} ms; "
                 f"control thread {control / seconds:.3f}")
    yield from event.figures()


def commands(scene: Scene) -> Iterator[Figure]:
    def get(path: str) -> None:
        if (status := home.router.http(path)[0]) != 200:
            raise RuntimeError(f"GET {path}: status {status}")
    scene.fill()
    home = scene.home
    agent = home.command("show", "agents", limit=1)["agents"][0]["agent"]
    lines = [*(f"show {what}" for what in SHOWN), "check", "cluster check", "tenant",
             "show capability skill/1000", f"show agent {agent}", f"lookup {agent}"]
    calls: dict[str, Callable[[], object]] = {
        **{line: partial(home.command, *line.split()) for line in lines},
        "show agents --name": partial(home.command, "show", "agents", name="nobody"),
        **{f"GET {path}": partial(get, path) for path in ("/metrics", "/")}}
    event = Event(scene)
    times = {}
    for name, call in calls.items():
        began = time.monotonic()
        call()
        times[name] = time.monotonic() - began
    event.end()
    slowest = sorted(times, key=times.__getitem__, reverse=True)[:3]
    yield Figure(TIME, sum(times.values()), None, f"{len(times)} commands; " + ", ".join(
        f"{name} {times[name] * 1e3:.1f} ms" for name in slowest))
    yield from event.figures()


def reload(scene: Scene) -> Iterator[Figure]:
    scene.fill()
    event = Event(scene)
    scene.home.command("reload")
    took = event.seconds()
    REAL_CLOCK.let_pass(scene.plan.seconds / 2)  # for work that follows the answer
    event.end()
    yield Figure(TIME, took, None, "an unchanged file")
    yield from event.figures()


def tenant(scene: Scene) -> Iterator[Figure]:
    scene.fill()
    scene.sections.append(scene.tenant("unrelated", os.urandom(32).hex()))
    scene.home.router.configure(scene.sections)
    event = Event(scene)
    scene.home.command("reload")
    yield Figure(TIME, event.seconds(), None)
    disturbed = scene.crowd.counts()["disturbed"]
    event.mark()
    scene.await_served()
    event.end()
    yield Figure("agents disturbed", disturbed + event.after["disturbed"], at_most(0),
                 f"{event.grown('sent_back')} were told to register again; each had an ack after "
                 f"{event.seconds():.1f} s")
    yield from event.figures()


def churn(scene: Scene) -> Iterator[Figure]:
    scene.fill()
    rate = min(CHURN, scene.plan.agents // 10)
    event, control = Event(scene), scene.home.control_seconds()
    written = usage.written_bytes(scene.home.pid)
    scene.crowd.tell("churn", rate)
    REAL_CLOCK.let_pass(scene.plan.seconds)
    scene.crowd.tell("churn", 0)
    scene.fill()
    event.end()
    replaced = event.grown("departures")
    yield Figure(TIME, (scene.home.control_seconds() - control) / max(replaced, 1) * CHURN, None,
                 f"of the control thread, to replace {CHURN} agents; {replaced} were replaced, "
                 f"{rate} per second")
    written = usage.written_bytes(scene.home.pid) - written
    yield Figure("KB written per change", written / max(2 * replaced, 1) / 1e3, at_most(10),
                 "a replacement is two changes")
    yield from event.figures()


def provider_rates(scene: Scene, present: int, added: int) -> tuple[float, float]:
    """Registrations in a second of the control thread, and in a second of the clock.
    In each turn, `added` more providers register and leave again."""
    control = clock = 0.0
    for _ in range(PROVIDER_TURNS):
        scene.resize(present)
        before = scene.home.control_seconds()
        clock += scene.resize(present + added, PROVIDER_WINDOW)
        control += scene.home.control_seconds() - before
    return PROVIDER_TURNS * added / control, PROVIDER_TURNS * added / clock


def providers(scene: Scene) -> Iterator[Figure]:
    few = scene.plan.agents // 101
    many = 100 * few
    scene.run_router()
    event = Event(scene, probes=False)
    among_few, among_many = provider_rates(scene, few, few), provider_rates(scene, many, few)
    event.end()
    for unit, low, high in zip(("processor time", "the clock"), among_few, among_many):
        yield Figure(f"ratio of rates, by {unit}", high / low, at_least(0.7),
                     f"{high:.0f} per second among {many}, {low:.0f} among {few}")
    yield from event.figures()
