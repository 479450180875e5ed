# SPDX-License-Identifier: BSD-3-Clause
"""Requests that have left the core's queue, but still wait in the Python package."""
import signal

import pytest

from e2e.capability_metrics.test_real_providers import Service
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS

pytestmark = pytest.mark.slow

PRELUDE = """
import posthaste.blocking, signal, threading
release = threading.Event()
def call(data, **options):
    return caller.request("tool/search", data, wait_for_provider=True, **options)
async def main():
    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR1, release.set)
    async with caller:
        await calls()
        await caller.told_to_end()
async def serve():
    async with agent:
        await asyncio.Future()
caller = posthaste.Agent("127.0.0.1")
"""
RUN = """
agent.serve("tool/search", handle)
run = agent.run if isinstance(agent, posthaste.blocking.Agent) else lambda: asyncio.run(serve())
threading.Thread(target=run, daemon=True).start()
asyncio.run(main())
"""
ONE_CONVERSATION = """
def wait():
    release.wait()
def handle(_):
    return wait() if isinstance(agent, posthaste.blocking.Agent) else asyncio.to_thread(wait)
async def calls():
    await asyncio.gather(*(call(b"", conversation=7, timeout=120) for _ in range(4)))
"""
# Fast requests make the batches large. Then a handler blocks until the rest of its batch expires.
EXPIRING_BATCH = """
started = []
def handle(request):
    started.append(request)
    if request.data == b"block":
        release.wait()
async def calls():
    await call(b"")
    fast = [call(b"") for _ in range(500)]
    blocked = asyncio.gather(*fast, call(b"block", timeout=120))
    await asyncio.gather(*(call(b"", timeout=1) for _ in range(40)), return_exceptions=True)
    release.set()
    await blocked
    await call(b"")
    say("started", len(started))
"""
HUNG = """
def handle(_):
    return release.wait() and None if isinstance(agent, posthaste.blocking.Agent) else hang()
async def hang():
    await asyncio.to_thread(release.wait)
async def calls():
    calls = [asyncio.ensure_future(call(b"", timeout=timeout)) for timeout in (120, 120)]
    await asyncio.to_thread(give_up.wait)
    await asyncio.gather(*(call(b"", timeout=2) for _ in range(5)), return_exceptions=True)
    for each in calls:
        each.cancel()
give_up = threading.Event()
signal.signal(signal.SIGUSR2, lambda *_: give_up.set())
"""


def start(service, agent, script):
    return service.start_python(f"{PRELUDE}agent = posthaste.{agent}{script}{RUN}")


@pytest.mark.parametrize("agent", ['Agent("127.0.0.1", ordered=True)',
                                   'blocking.Agent("127.0.0.1")',
                                   'blocking.Agent("127.0.0.1", threads=4)'],
                         ids=["ordered", "blocking", "threads"])
def test_turns_behind_a_running_one_are_queued(lab, agent):
    service = Service(lab)
    provider = start(service, agent, ONE_CONVERSATION)
    service.await_metrics(requests_queued=3, requests_running=1)
    provider.signal(signal.SIGUSR1)
    service.await_metrics(requests_queued=0, requests_running=0, requests_completed_total=4)


@pytest.mark.parametrize("agent", ["Agent", "blocking.Agent"])
def test_requests_that_expire_in_a_batch_are_not_completed(lab, agent):
    service = Service(lab)
    provider = start(service, f'{agent}("127.0.0.1")', EXPIRING_BATCH)
    wait_until(lambda: provider.lines("started"), HANG_SECONDS, provider.text, pause=0.1)
    started = int(provider.lines("started")[0].split()[-1])
    service.await_metrics(requests_queued=0, requests_running=0, requests_completed_total=started)


@pytest.mark.parametrize("agent", ['Agent("127.0.0.1", handlers_max=2)',
                                   'blocking.Agent("127.0.0.1", threads=2)'],
                         ids=["tasks", "threads"])
def test_hung_handlers_count_as_running_after_their_callers_have_given_up(lab, agent):
    service = Service(lab)
    provider = start(service, agent, HUNG)
    service.await_metrics(requests_running=2)
    provider.signal(signal.SIGUSR2)
    lost = {"requests_expired_total": 5, "requests_cancelled_total": 2, "requests_queued": 0,
            "requests_completed_total": 2, "requests_failed_total": 0}
    service.await_metrics(requests_running=2, **lost)
    provider.signal(signal.SIGUSR1)
    service.await_metrics(requests_running=0, **lost)
