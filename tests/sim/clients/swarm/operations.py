# SPDX-License-Identifier: BSD-3-Clause
"""What an operator may do to agents and routers during a history, and what must follow."""
import math

from ..calls import Call
from ..history import JOB, SECONDS
from ..wire import REGISTER
from .program import BLOCKED

PROBE_SECONDS = 0.1  # for the response to a slot probe to reach its caller
FAILOVER_SECONDS, REVOCATION_SECONDS = 2.5, 3


def agent_drain(history):
    """After one heartbeat, the provider gets no new standalone request."""
    clock, cluster = history.clock, history.world.cluster

    def drain():
        process = max(history.providers[1:3], key=lambda it: it.is_open() * (1 + len(it.received)))
        if cluster.try_command("drain", process):
            clock.after(history.random.uniform(3, 6), undrain, process, clock.now,
                        cluster.sessions[process.id].router)

    def undrain(process, since, router):
        has_moved = any(each.process is process and each.kind == REGISTER and
                        each.router != router and each.at > since - 1 for each in cluster.requests)
        told_at = next((at for sent_at, at in process.renewals if sent_at > since), math.inf)
        if not (has_moved or process.lapsed) and max(cluster.crashed_at, default=0) < since:
            for call in process.received:
                assert call.to != JOB or call.conversation or \
                    call.started_at < told_at + PROBE_SECONDS, f"a drained provider got {call}"
        cluster.try_command("undrain", process)
    clock.after(history.random.uniform(0, SECONDS / 3), drain)


def agent_remove(history):
    def remove(process):
        process.disturbed_at = history.clock.now
        if history.world.cluster.try_command("remove", process):
            process.lapsed = history.had_silence = True
    history.plan(remove, history.callers + history.providers)


def router_outage(history):
    """A router is killed or shut down, and stays away until its agents must have failed over."""
    clock, cluster, random = history.clock, history.world.cluster, history.random

    def stop():
        if all(cluster.up) and max(cluster.crashed_at, default=0) < clock.now - 1:
            history.had_silence = True
            random.choice((cluster.crash, cluster.crash, cluster.drain))(0)
            clock.after(FAILOVER_SECONDS, check, clock.now)

    def check(since):
        # A crowded router asks for fewer heartbeats.
        for session in () if cluster.script.idle_seconds else cluster.sessions.values():
            assert session.router != 0 or not session.process.was_undisturbed(since - 1), \
                f"no failover of the agent with {session.process.offers[:1]}"
        cluster.restart(0)
    clock.after(random.uniform(0, SECONDS / 2), stop)


def new_policy(history):
    """It drops some published messages."""
    history.clock.after(history.random.uniform(0, SECONDS), history.world.cluster.reload,
                        {"policy blocked": {"expression": BLOCKED.decode(), "action": "drop"}})


def throttling(history):
    """For a while, the rate limit is far below the traffic."""
    at, history.had_silence = history.random.uniform(0, SECONDS), True
    for after, limit in ((at, 30), (at + 1.5, history.draws.shared["rate_limit"])):
        history.clock.after(after, history.world.cluster.reload,
                            {"port edge": {"agent_messages_per_second": limit}})


def revocation(history):
    """The tenant of one more caller is removed from `accept_from` while its requests are open."""
    clock, calls = history.clock, []

    def ask(caller):
        calls.extend(caller.call(Call(JOB, timeout=10, work=0.7)) for _ in range(12))
        clock.after(0.5, history.world.cluster.reload, {"tenant a": {"accept_from": "a"}})
        clock.after(10, check, clock.now + 0.5)

    def check(since):
        for call in calls:
            for at, provider in call.begun:
                assert at < since + REVOCATION_SECONDS or not provider.was_undisturbed(since) or \
                    history.world.cluster.crashed_at, f"{call} has started although it is forbidden"
    if history.draws.shared["secret_file"]:
        history.plan(ask, [history.world.start(tenant="b")])


OPERATIONS = (agent_drain, agent_remove, router_outage, new_policy, throttling, revocation)
