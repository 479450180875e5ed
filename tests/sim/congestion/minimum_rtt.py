# SPDX-License-Identifier: BSD-3-Clause
"""Scenes that depend on the minimum RTT. If it is too low, random loss looks like congestion. If it
is too high, congestion looks like random loss."""
import contextlib
import dataclasses

from sim.clients.calls import Call
from sim.clients.processes import World

from .cells import TIMEOUT, Cell
from .tcp import Cubic

EXPIRY_SECONDS = 10


@dataclasses.dataclass(frozen=True)
class Transfers:
    """Requests to a far provider. Its links and the caller's lose packets at random."""
    count: int = 12
    size: int = 60_000
    near_ms: float = 10
    far_ms: float = 60
    mbit: float = 20
    loss: float = 0.05
    conversation: int = 1


def transfer_seconds(core, transfers, earlier, seed):
    """`earlier`: the caller has called "nobody" before, or a "near provider" of the same name. Or
    it has called the same provider over a short route, and then the "provider's link" or its "own
    link" has become longer."""
    with contextlib.closing(World(seed, core, routers=1)) as world:
        clock, near = world.clock, world.start(["job"], delay=transfers.near_ms / 2e3)
        caller = world.start(bits_per_second=transfers.mbit * 1e6, queue=0.2)
        clock.run(3)
        if earlier != "nobody":
            caller.call(Call(near.id if earlier.endswith("link") else "job"))
        clock.run(0.2)
        if earlier.endswith("link"):
            far, moved = near, caller if earlier == "own link" else near
            for link in (moved.up, moved.down):
                link.delay += (transfers.far_ms - transfers.near_ms) / 2e3
            for _ in range(EXPIRY_SECONDS + 4):
                caller.call(Call(far.id))
                clock.run(1)
        else:
            near.later(0, lambda: near.core.withdraw("job", clock.now))
            far = world.start(["job"], delay=transfers.far_ms / 2e3)
        clock.run(0.5)
        for process in (caller, far):
            process.up.loss = process.down.loss = transfers.loss
        began = clock.now
        calls = [caller.call(Call("job", transfers.size, timeout=60,
                                  conversation=transfers.conversation))
                 for _ in range(transfers.count)]
        world.settle(70)
        assert all(call.outcome == "ok" for call in calls)
        return max(call.ended_at for call in calls) - began


def tcp_share(core, network, providers, size, known_by, seed):
    """The share of the caller's uplink that a TCP connection keeps beside one request to each
    provider. `known_by`: how the caller has addressed them before TCP has filled the queue: by
    their "names", their "ids", one call to their "pool", or "nothing"."""
    with contextlib.closing(Cell(core, network, seed)) as cell:
        clock, (caller,) = cell.clock, cell.agents(1, inside=True)
        names = ["job" if known_by == "pool" else f"job/{n}" for n in range(providers)]
        ends = [cell.agents(1, name)[0] for name in names]
        addresses = [end.id for end in ends] if known_by == "ids" else names
        for link in cell.links:
            link.shape(network)
        clock.run(1.5)
        for to in {"pool": names[:1], "nothing": []}.get(known_by, addresses * 2):
            cell.request(caller, to)
            clock.run(0.005)
        tcp = Cubic(clock, *cell.links)
        clock.run(2 + clock.random.random())
        cell.is_warming_up = False
        began, before = clock.now, tcp.arrived_bytes
        for to in addresses:
            cell.request(caller, to, size)
        clock.run(TIMEOUT + 1, lambda: cell.outcomes.total() == cell.expected)
        assert cell.outcomes == {"ok": cell.expected}
        return (tcp.arrived_bytes - before) * 8e-6 / (clock.now - began) / network.mbit
