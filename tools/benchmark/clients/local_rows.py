# SPDX-License-Identifier: BSD-3-Clause
"""The rows about many agents and about a provider's death, on the local network."""
from __future__ import annotations

import concurrent.futures
import contextlib
import time
from collections.abc import Iterator

from benchmark.clients.figures import Figure, at_least, at_most, details
from benchmark.clients.network import Network
from benchmark.clients.plan import MIB, Plan
from benchmark.clients.programs import CLIENTS, PYTHON_CLIENTS, Libraries

SENDERS_TIMEOUT = 30.0  # the default of the Python package
LEAST_COST = 0.001  # a process that never woke has used no processor time


def many_senders(network: Network, plan: Plan) -> Iterator[Figure]:
    for receiving in PYTHON_CLIENTS:
        for sending in (receiving, "C"):
            with network.provider(receiving, "empty") as provider, \
                    network.caller(sending, provider, agents=plan.senders) as caller:
                result = caller.ask(plan.senders, MIB, at_once=plan.senders,
                                    timeout=SENDERS_TIMEOUT)
            yield Figure(f"{sending} to {receiving}", result.answered, at_least(plan.senders),
                         details(f"{result.seconds:.1f} s", result.failures()))


def kill_provider(network: Network, plan: Plan, client: str, another: bool) -> Figure:
    case = f"{client}, {'with another provider' if another else 'the only provider'}"
    with contextlib.ExitStack() as stack:
        first = stack.enter_context(network.provider(client, "hold"))
        caller = stack.enter_context(
            network.caller(client, first, mode="retry" if another else "ask"))
        caller.begin(1, 100, timeout=plan.killed_timeout)
        first.line(plan.killed_timeout)
        kill_at = time.monotonic() + plan.hold_seconds
        if another:
            stack.enter_context(network.provider(client, "empty", beside=first))
        if caller.prints_within(max(0.0, kill_at - time.monotonic())):
            return Figure(case, None, at_most(3),
                          details("the request ended before the kill", caller.result().error))
        first.process.kill()
        killed = time.monotonic()
        result = caller.result()
        seconds = time.monotonic() - killed
    timed_out = result.seconds >= 0.99 * plan.killed_timeout
    return Figure(case, seconds, at_most(3),
                  details(result.error or "answered", "at the timeout" if timed_out else ""))


def killed_provider(network: Network, plan: Plan) -> Iterator[Figure]:
    """The cases mostly wait, so they run at the same time."""
    with concurrent.futures.ThreadPoolExecutor(2 * len(CLIENTS)) as pool:
        cases = [pool.submit(kill_provider, network, plan, client, another)
                 for client in CLIENTS for another in (False, True)]
        return iter([case.result() for case in cases])


def idle_agents(network: Network, plan: Plan) -> Iterator[Figure]:
    for client in PYTHON_CLIENTS:
        others = network.agent_ids()
        with network.caller(client, None, agents=plan.idle_agents) as program:
            program.prints_within(plan.idle_seconds / 5)  # the work of opening ends
            start, used = time.monotonic(), program.cpu_seconds()
            if program.prints_within(plan.idle_seconds):
                raise RuntimeError(f"{program.name} has exited")
            share = (program.cpu_seconds() - used) / (time.monotonic() - start)
            registered = len(network.agent_ids() - others)
        yield Figure(client, share if registered == plan.idle_agents else None, at_most(0.15),
                     f"{registered} still registered")


def idle_costs(network: Network, plan: Plan, earlier: Libraries) -> Iterator[Figure]:
    """Both processes run at the same time, so that other work on the machine affects both alike."""
    for client in PYTHON_CLIENTS:
        others = network.agent_ids()
        with network.caller(client, None, agents=plan.idle_agents) as ours, \
                network.caller(client, None, agents=plan.idle_agents, libraries=earlier) as theirs:
            both = (ours, theirs)
            ours.prints_within(plan.idle_seconds / 5)  # the work of opening ends
            before = [program.cpu_seconds() for program in both]
            if ours.prints_within(plan.idle_seconds) or \
                    len(network.agent_ids() - others) != 2 * plan.idle_agents:
                raise RuntimeError(f"the {client} agents did not all stay registered")
            costs: dict[tuple[str, str], list[float]] = {
                ("processor time", " ms"): [1e3 * (program.cpu_seconds() - used)
                                            for program, used in zip(both, before)],
                ("memory", " MiB"): [program.memory() / MIB for program in both],
                ("descriptors", ""): [program.descriptors() for program in both],
                ("threads", ""): [program.threads() for program in both]}
        for (cost, unit), (new, old) in costs.items():
            yield Figure(f"{client}, {cost}", max(new, LEAST_COST) / max(old, LEAST_COST),
                         at_most(1) if cost == "processor time" else None,
                         f"{new:.0f} to {old:.0f}{unit}")
