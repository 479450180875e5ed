# SPDX-License-Identifier: BSD-3-Clause
"""Providers of one capability are killed while requests come at a steady rate."""
import os
import uuid

import pytest

from benchmark.bench_requests import NUMBER, digits
from lab import clock
from lab.laboratory import TwoRouters, client

pytestmark = [pytest.mark.timed, pytest.mark.slow]

PROVIDERS, KILLED = 10, 5
REQUESTS_PER_SECOND = 1_000
REQUESTS_PER_KILL = 50
ROUNDS_MAX = 10
CAPABILITY = "job/run"


@pytest.fixture(name="urgent")
def urgent_process():
    """This process and those it starts get a CPU before all others."""
    try:
        os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(1))
    except PermissionError:
        pytest.skip("the system refuses real-time priority; a busy machine would add losses")
    yield
    os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))


def start_provider(network, build, caller):
    """A small process that answers requests of the caller; killed, it closes its socket at once."""
    agent = network.agent("a2", agent=uuid.uuid4())
    agent.register(capabilities=[CAPABILITY], lease_ms=60_000)
    agent.socket.connect(agent.router)
    agent.socket.setblocking(True)
    message = digits(client.Message(caller.id, agent.id, NUMBER).encode())
    process = network.lab.spawn(
        [build / "tools/benchmark/request-timer", "answer", agent.fileno(), message, message],
        None, pass_fds=[agent.fileno()])
    agent.close()
    return process


def lost_requests(caller, victims):
    """Sends requests at the rate and kills the victims in turn; how many got no answer."""
    unanswered = set()

    def receive(deadline):
        while (answer := caller.receive(max(0.0, deadline - clock.now()))) is not None:
            unanswered.discard(answer.payload)
    began = clock.now()
    for number in range((len(victims) + 1) * REQUESTS_PER_KILL):
        kills, since = divmod(number, REQUESTS_PER_KILL)
        if kills > 0 and since == 0:
            victims[kills - 1].kill()
        payload = number.to_bytes(len(NUMBER), "big")
        unanswered.add(payload)
        caller.call(CAPABILITY, payload, conversation=number)
        receive(began + (number + 1) / REQUESTS_PER_SECOND)
    receive(clock.now() + 0.5)
    return len(unanswered)


def test_there_is_a_round_in_which_a_killed_provider_loses_one_request(urgent, lab, build):
    """Requests that a provider holds when it is killed are lost, too, and more of them on a busy
    machine: so one round of some must be that good."""
    network = TwoRouters(lab).start()
    # By default Linux sends six errors to one address, and from then on one a second.
    network.spaces["a2"].sysctl(net__ipv4__icmp_ratelimit=0)
    caller = network.registered("a1")
    providers, losses = [], []
    while not losses or min(losses) > KILLED and len(losses) < ROUNDS_MAX:
        providers += [start_provider(network, build, caller)
                      for _ in range(PROVIDERS - len(providers))]
        losses.append(lost_requests(caller, providers[:KILLED]))
        del providers[:KILLED]
    print("lost in each round:", losses)
    assert min(losses) <= KILLED, losses
