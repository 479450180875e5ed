# SPDX-License-Identifier: BSD-3-Clause
"""Adds the draws of a seed to any kind of history."""
import contextlib

from ..history import SECONDS
from ..processes import World
from ..routers import OPEN_SITE, SECURED_SITE
from .activities import ACTIVITIES, DISRUPTIONS
from .draws import Draws
from .operations import OPERATIONS
from .program import Program


class Swarm:
    """A mixin for History and its subclasses. `density`: see Draws."""

    def __init__(self, seed, cores, density=None, **options):
        steps = ACTIVITIES + (DISRUPTIONS + OPERATIONS) * options.get("faults", True)
        self.draws = Draws(seed, [step.__name__ for step in steps], density)
        super().__init__(seed, cores, **options)
        self.world.script.is_old = bool(self.draws.shared["old_routers"])
        for step in steps:
            if step.__name__ in self.draws:
                step(self)

    def _make_world(self, seed, cores, process, lease):
        shared = self.draws.shared
        program = type("Program", (Program, process) if process else (Program,),
                       {"draws": self.draws})
        site = SECURED_SITE if shared["secret_file"] else OPEN_SITE
        edge = {**site["port edge"], "agent_messages_per_second": shared["rate_limit"]}
        return World(seed, cores, program, lease=lease, changes={**site, "port edge": edge})

    def crowd(self):
        """The real routers do not know of the interval, so a drawn lease must not lengthen it."""
        super().crowd().world.script.idle_seconds = self.world.cluster.lease / 3
        return self

    def _burst(self):
        if self.random.random() < self.draws.burst_share:
            super()._burst()

    def plan(self, step, processes, times=1):
        """Calls step(process) at random times, each for one of the processes if it is open then."""
        for _ in range(times):
            process = self.random.choice(processes)
            process.later(self.random.uniform(0, SECONDS),
                          lambda it=process: it.is_open() and step(it))


@contextlib.contextmanager
def swarm(kind, seed, cores, **options):
    """The history of a seed. A violation names the seed and its features. The core of 0.2.0 lacks
    most options, so a history with it has no draws."""
    is_mixed = len({*cores.values()}) > 1
    history = (kind if is_mixed else type(kind.__name__, (Swarm, kind), {}))(seed, cores, **options)
    label = f"seed {seed}" if is_mixed else f"seed {seed} ({history.draws})"
    print(label, flush=True)  # for a crash
    try:
        yield history
    except AssertionError as error:
        raise AssertionError(f"{label}: {error}") from error
