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

    def __init__(self, seed, core, density=None, **options):
        steps = ACTIVITIES + (DISRUPTIONS + OPERATIONS) * options.get("faults", True)
        self.draws = Draws(seed, [step.__name__ for step in steps], density)
        super().__init__(seed, core, **options)
        for step in steps:
            if step.__name__ in self.draws:
                step(self)

    def _make_world(self, seed, core, process, lease):
        shared = self.draws.shared
        program = type("Program", (Program, process) if process else (Program,),
                       {"draws": self.draws})
        site = SECURED_SITE if shared["secret_file"] else OPEN_SITE
        edge = {**site["port edge"], "agent_messages_per_second": shared["rate_limit"]}
        return World(seed, core, program, lease=lease, changes={**site, "port edge": edge})

    def crowd(self):
        """The real routers do not know of the interval, so a drawn lease must not lengthen it."""
        super().crowd().world.script.idle_seconds = self.world.cluster.lease / 3
        return self

    def with_defaults(self):
        """Most calls have the default guarantees, whatever the seed has drawn."""
        self.draws.rates["defaults"] = 0.8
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
def swarm(kind, seed, core, **options):
    """The history of a seed. A violation names the seed and its features."""
    history = type(kind.__name__, (Swarm, kind), {})(seed, core, **options)
    label = f"seed {seed} ({history.draws})"
    print(label, flush=True)  # for a crash
    try:
        yield history
    except AssertionError as error:
        raise AssertionError(f"{label}: {error}") from error
