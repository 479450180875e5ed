# SPDX-License-Identifier: BSD-3-Clause
"""The gate's choice of a router, in simulated time: with scripted routers, and with real ones."""
import contextlib

import pytest

from sim.clients.balanced_gates import (
    CUT_OFF, DRAINING, NO_MOVES, NO_ROUTER, READY, SHUTTING_DOWN, SILENT, UNKNOWN, WELL,
    BalancedProcess, Chooser, Gate)
from sim.clients.calls import Call
from sim.clients.network import Clock
from sim.clients.processes import Process, World


class Scripted(Chooser):
    def __init__(self, core, count, loss=0.0, delay=0.001):
        def probe(index):
            if self.conditions[index] is not None and self.clock.random.random() >= loss:
                self.clock.after(delay, self.answered, index, self.conditions[index])
        super().__init__(core.c, Clock(1), count, probe)
        self.run(5, *[WELL] * count)
        self.moves, self.statuses = [], set()

    def run(self, seconds, *conditions):
        """None: that router is silent."""
        self.conditions = conditions
        self.clock.run(seconds)
        return self


@pytest.mark.parametrize("conditions, moves, status", [
    ((None, CUT_OFF, WELL), [2], READY), ((None, NO_MOVES, WELL), [2], READY),
    ((None, SHUTTING_DOWN, CUT_OFF), [2], READY), ((None, UNKNOWN), [1], READY),
    ((*[None] * 15, WELL), [15], READY),
    ((SHUTTING_DOWN, SHUTTING_DOWN, NO_MOVES), [2], READY), ((CUT_OFF, None, NO_MOVES), [2], READY),
    ((CUT_OFF, CUT_OFF, None, SHUTTING_DOWN, UNKNOWN), [], READY), ((CUT_OFF,), [], READY),
    ((NO_MOVES, WELL), [], READY), ((UNKNOWN, WELL), [], READY),
    ((SHUTTING_DOWN, SHUTTING_DOWN), [], DRAINING), ((None, None), [], NO_ROUTER),
    ((None, SHUTTING_DOWN), [], NO_ROUTER)])
def test_it_moves_once_to_the_best_router_and_never_back(core, conditions, moves, status):
    gate = Scripted(core, len(conditions))
    assert gate.run(1.5, *conditions).moves == moves
    assert gate.run(60, *conditions).status == status
    assert status != READY or gate.statuses == {READY}
    assert gate.run(60, *[WELL] * len(conditions)).moves == moves and gate.status == READY


def test_a_fabric_that_fails_and_recovers_as_a_whole_moves_nobody(core):
    gate = Scripted(core, 2)
    for seconds in range(1, 50, 3):
        gate.run(0.3, CUT_OFF, WELL).run(seconds, CUT_OFF, CUT_OFF)
        gate.run(0.3, CUT_OFF, WELL).run(5, WELL, WELL)
    assert gate.moves == []


def test_routers_that_are_cut_off_in_turn_cause_few_moves(core):
    gate = Scripted(core, 2)
    for _ in range(15):
        gate.run(2, CUT_OFF, WELL).run(2, WELL, CUT_OFF)
    assert 1 <= len(gate.moves) <= 7


@pytest.mark.parametrize("path", [{"loss": 0.2}, {"delay": 0.7}])
def test_a_poor_path_is_not_a_failure(core, path):
    gate = Scripted(core, 2, **path).run(600, WELL, WELL)
    assert gate.moves == [] and gate.statuses == {READY}


def test_readiness_fails_before_the_clients_are_released(core):
    gate = Scripted(core, 1)
    assert [gate.run(seconds, None).status for seconds in (2, 1, 0.7)] == [READY, SILENT, NO_ROUTER]
    assert gate.run(0.11, NO_MOVES).status == READY


def test_acks_to_clients_show_life(core):
    gate = Scripted(core, 2)
    for _ in range(20):
        gate.overhear()
        gate.run(1, None, WELL)
    assert gate.moves == []


@contextlib.contextmanager
def site(core, gates, behind):
    """The agent that is not `behind` the gates uses UDP, at the last router."""
    class Direct(Process):
        def _carry_up(self, _, datagram):
            super()._carry_up(2, datagram)
    with contextlib.closing(World(1, core, routers=3, lease=30)) as world:
        world.gates = [Gate(world, routers) for routers in gates]
        for role, offers in ("caller", []), ("provider", ["job"]):
            world.process = BalancedProcess if role in behind else Direct
            world.start(offers)
        world.clock.run(5)
        yield world


def seconds_for(world, call):
    world.processes[0].call(call)
    world.settle()
    assert call.outcome == "ok" and len(call.begun) == 1
    return call.ended_at - call.started_at


@pytest.mark.parametrize("behind", ["caller", "provider"])
@pytest.mark.parametrize("fault, gates, seconds", [
    ("cut_off", [[0, 1, 2]], 4), ("crash", [[0, 1, 2]], 4), ("drain", [[0, 1, 2]], 1),
    ("crash", [[0], [1]], 6)])
@pytest.mark.sampled
def test_agents_fail_over(core, behind, fault, gates, seconds):
    with site(core, gates, behind) as world:
        getattr(world.cluster, fault)(0)
        assert seconds_for(world, Call("job", waits=True)) < seconds
        for _ in range(20):
            world.clock.run(0.2)
            assert seconds_for(world, Call("job")) < 1
        assert world.processes[behind == "provider"].opened == 2


def test_a_short_restart_keeps_the_connections(core):
    with site(core, [[0]], "caller, provider") as world:
        world.cluster.crash(0)
        world.clock.run(3)
        world.cluster.restart(0)
        assert seconds_for(world, Call("job", waits=True)) < 2
        assert [each.opened for each in world.processes] == [1, 1]


@pytest.mark.slow
def test_a_stream_survives_the_age_limit_at_both_ends(core):
    with site(core, [[0]], "caller, provider") as world:
        for turn in range(1, 11):
            world.clock.after(0.45 * turn, world.processes[turn % 2].lose_gate, 0, 0)
        seconds_for(world, stream := Call("job", parts=1_500, part_pause=0.004))
        assert stream.parts_taken == 1_500 and [each.opened for each in world.processes] == [6, 6]
