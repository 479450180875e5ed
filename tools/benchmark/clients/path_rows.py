# SPDX-License-Identifier: BSD-3-Clause
"""The rows with an emulated path between the caller and the router."""
from __future__ import annotations

import dataclasses
import time
from collections.abc import Iterator
from typing import NamedTuple

from benchmark.clients import tcp
from benchmark.clients.figures import Figure, at_least, at_most, details
from benchmark.clients.network import Network
from benchmark.clients.plan import Plan
from benchmark.clients.programs import CLIENTS, Result
from lab.emulated_path import Counters, Shape

WIDE_MBIT = 200
NARROW = Shape(mbit_per_second=20).with_queue_of(50)
NARROW_REQUESTS, NARROW_BYTES, NARROW_TIMEOUT = 16, 200_000, 30.0
LATE_NS = 10_000_000  # a relay that is later than this has changed the path


class Transfer(NamedTuple):
    result: Result
    out: Counters
    back: Counters

    def remarks(self) -> str:
        return details(self.result.failures(), relay_faults(self.out, self.back))


def relay_faults(*directions: Counters) -> str:
    overrun = sum(each.overrun for each in directions)
    late_ns = max(each.late_ns_max for each in directions)
    return details(f"the relay missed {overrun} packets" if overrun else "",
                   f"the relay was up to {late_ns / 1e6:.0f} ms late" if late_ns > LATE_NS else "")


def wide(round_trip_ms: int) -> Shape:
    """Its queue holds the product of bandwidth and delay."""
    return Shape(round_trip_ms, WIDE_MBIT).with_queue_of(round_trip_ms)


def transfer(network: Network, plan: Plan, client: str, shape: Shape, size: int) -> Transfer:
    """The first request of a new agent, with an empty answer."""
    with network.path(shape) as path, network.provider(client, "empty") as provider, \
            network.caller(client, provider, behind=path) as caller:
        result = caller.ask(1, size, timeout=plan.long_timeout)
        return Transfer(result, *path.counters())


def long_request(network: Network, plan: Plan) -> Iterator[Figure]:
    shape, algorithm = wide(100), tcp.best_algorithm()
    with network.path(shape) as path:
        reference = tcp.transfer_seconds(path, plan.long_bytes, algorithm)
        faults = relay_faults(*path.counters())
    yield Figure(f"TCP with {algorithm}, seconds", reference, None, faults)
    for client in CLIENTS:
        done = transfer(network, plan, client, shape, plan.long_bytes)
        seconds = done.result.seconds
        yield Figure(client, seconds / reference if done.result.answered else None, at_most(1.5),
                     details(f"{seconds:.2f} s", f"{done.out.dropped} packets dropped",
                             done.remarks()))


def overhead(network: Network, plan: Plan) -> Iterator[Figure]:
    for client in CLIENTS:
        for round_trip_ms in plan.round_trips_ms:
            drops_before = network.router.drops()
            done = transfer(network, plan, client, Shape(round_trip_ms, WIDE_MBIT), plan.long_bytes)
            dropped = (done.out.dropped + sum(network.router.drops().values())
                       - sum(drops_before.values()))
            yield Figure(f"{client}, {round_trip_ms} ms",
                         done.out.bytes / plan.long_bytes if done.result.answered else None,
                         at_most(1.15),
                         details(f"{done.back.bytes / plan.long_bytes:.3f} on the return path",
                                 f"{done.result.seconds:.2f} s",
                                 f"path and router dropped {dropped}" if dropped else "",
                                 done.remarks()))


def loss(network: Network, plan: Plan) -> Iterator[Figure]:
    shapes = wide(40), dataclasses.replace(wide(40), loss=0.01, seed=network.seed)
    for client in CLIENTS:
        clean, lossy = (transfer(network, plan, client, each, plan.lossy_bytes) for each in shapes)
        without, with_loss = (plan.lossy_bytes * 8e-6 / each.result.seconds
                              for each in (clean, lossy))
        answered = clean.result.answered and lossy.result.answered
        yield Figure(client, with_loss / without if answered else None, at_least(0.5),
                     details(f"{with_loss:.1f} to {without:.1f} Mbit/s" if answered else "",
                             f"{lossy.out.lost} + {lossy.back.lost} packets lost",
                             clean.result.failures(), lossy.result.failures(),
                             relay_faults(clean.out, clean.back, lossy.out, lossy.back)))


def beside_tcp(network: Network, plan: Plan, client: str) -> Figure:
    link_bytes = NARROW.mbit_per_second * 125_000  # a second
    lead = plan.narrow_seconds / 10
    with network.path(NARROW) as path, network.provider(client, "empty") as provider, \
            network.caller(client, provider, behind=path) as caller, \
            tcp.flow(path, "cubic") as receiver:
        caller.prints_within(lead)  # TCP fills the link
        caller.begin(10**9, NARROW_BYTES, at_once=NARROW_REQUESTS, timeout=NARROW_TIMEOUT,
                     seconds=lead + plan.narrow_seconds)
        caller.prints_within(lead)  # the agent takes its share
        start, tcp_before, (before, _) = time.monotonic(), receiver.bytes, path.counters()
        caller.prints_within(plan.narrow_seconds)
        end, tcp_after, (after, back) = time.monotonic(), receiver.bytes, path.counters()
        result = caller.result()
    capacity = (end - start) * link_bytes
    agent = (after.delivered_udp_bytes - before.delivered_udp_bytes) / capacity
    answered = result.answered * NARROW_BYTES / result.seconds / link_bytes
    dropped = (after.dropped - before.dropped) / max(1, after.packets - before.packets)
    return Figure(client, (tcp_after - tcp_before) / capacity if result.answered else None,
                  at_least(0.25),
                  details(f"the agent {agent:.2f}, its answered requests {answered:.2f}",
                          f"{100 * dropped:.1f} % of the packets dropped", result.failures(),
                          relay_faults(after, back)))


def narrow_link(network: Network, plan: Plan) -> Iterator[Figure]:
    return (beside_tcp(network, plan, client) for client in CLIENTS)
