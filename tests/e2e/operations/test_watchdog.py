# SPDX-License-Identifier: BSD-3-Clause
"""What the router tells systemd and /livez while one of its threads hangs."""
import contextlib
import ctypes
import os
import pathlib
import signal
import socket

import pytest

from e2e.operations.test_monitoring import QUIET_PORT
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS, unless_quick

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207
ANY_THREAD = 0x40000000  # __WALL


@contextlib.contextmanager
def halted(router, name):
    """Stops the first thread of the router with this in its name, as a debugger does."""
    thread = min(int(path.parent.name)
                 for path in pathlib.Path(f"/proc/{router.process.pid}/task").glob("*/comm")
                 if name in path.read_text())
    ptrace = ctypes.CDLL(None).ptrace
    assert ptrace(PTRACE_SEIZE, thread, None, None) == 0
    assert ptrace(PTRACE_INTERRUPT, thread, None, None) == 0
    os.waitpid(thread, ANY_THREAD)
    try:
        yield thread
    finally:
        ptrace(PTRACE_DETACH, thread, None, None)


@pytest.fixture(name="systemd")
def notify_socket(lab, monkeypatch, request):
    """Its parameter is the watchdog's interval, in microseconds."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as made:
        made.bind(str(lab.folder / "notify"))
        made.settimeout(HANG_SECONDS)
        monkeypatch.setenv("NOTIFY_SOCKET", made.getsockname())
        monkeypatch.setenv("WATCHDOG_USEC", str(getattr(request, "param", 40_000)))
        yield made


@pytest.fixture(name="router")
def service(lab, systemd):
    made = lab.router("r", [QUIET_PORT], lab.namespace("r")).launch()
    assert b"READY=1\n" in systemd.recv(1000)
    return made


def await_state(systemd, state):
    wait_until(lambda: state in systemd.recv(1000), unless_quick(20.0), state, pause=0)


# With a short interval, the socket may be full when the router says that it stops.
@pytest.mark.parametrize("systemd", [4_000_000], indirect=True)
def test_ready_means_that_the_router_serves(router, systemd):
    assert router.http("/readyz")[0] == 200
    await_state(systemd, b"WATCHDOG=1")
    router.signal(signal.SIGTERM)
    await_state(systemd, b"STOPPING=1")
    assert router.wait() == 0


@pytest.mark.smoke
@pytest.mark.timed  # any other stall of the worker would also trigger the watchdog
def test_a_worker_that_hangs_triggers_the_watchdog(router, systemd):
    with halted(router, "worker"):
        await_state(systemd, b"WATCHDOG=trigger")
        assert router.http("/livez") == (503, "worker 0 is stalled\n")
        assert router.command("check")["status"] == "critical"
        systemd.settimeout(0.2)
        with pytest.raises(TimeoutError):
            systemd.recv(1000)
    router.await_logged("worker 0 has resumed")
    assert router.http("/livez")[0] == 200


@pytest.mark.slow
def test_sigterm_ends_a_router_whose_worker_hangs_though_systemd_reads_nothing(router):
    with halted(router, "worker") as thread:
        router.await_logged("error worker 0 is stalled,")
        router.signal(signal.SIGTERM)
        router.await_logged("exiting without it")
        os.waitpid(thread, ANY_THREAD)
    assert router.wait() == 1


def test_livez_tells_that_the_control_thread_hangs(router):
    with halted(router, "posthaste"):
        assert router.http("/livez") == (503, "the control thread is not responding\n")
    wait_until(lambda: router.http("/livez")[0] == 200)
