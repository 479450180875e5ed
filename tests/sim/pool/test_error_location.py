# SPDX-License-Identifier: BSD-3-Clause
"""Which provider the error of a request names, after moves, retries and crashes."""
import pytest

from sim.pool.replicas import JOB, providers_of

UNKNOWN = bytes(16)
REQUEST_AND_STREAM = pytest.mark.parametrize("options", [{}, {"parts": 3}], ids=str)


def provider_after(pool, call, outcome):
    pool.settle()
    core = pool.caller.core
    assert (call.outcome, core.c.ph_core_last_capability(core.core)) == (outcome, JOB.encode())
    return bytes(core.c.ph_core_last_provider(core.core))


@REQUEST_AND_STREAM
def test_a_failure_names_the_replica_that_sent_it(pool, options):
    for _ in range(4):
        pool.add().fails = True
    for _ in range(8):
        call = pool.ask(0, **options)
        assert [provider_after(pool, call, "Failed")] == [each.id for each in providers_of(call)]


@REQUEST_AND_STREAM
def test_a_timeout_names_the_provider_to_which_the_request_has_moved(pool, options):
    pool.add()
    pool.ask(10)
    pool.clock.run(0.1)
    call = pool.ask(20, timeout=5, **options)
    pool.clock.run(0.2)
    second = pool.add()
    assert provider_after(pool, call, "NoAnswer") == second.id


@pytest.mark.parametrize("repeat", ["never", "if-gone"])
def test_a_crashed_provider_is_named(pool, repeat):
    provider = pool.add()
    call = pool.ask(100, timeout=60, repeat=repeat)
    pool.clock.run(1)
    provider.kill()
    pool.clock.run(60)
    assert provider_after(pool, call, "Gone") == provider.id


def test_no_provider_is_named_unless_one_has_responded(pool):
    assert provider_after(pool, pool.ask(1), "NoProvider") == UNKNOWN
    pool.add().kill()
    assert provider_after(pool, pool.ask(1, timeout=0.2), "NoAnswer") == UNKNOWN
