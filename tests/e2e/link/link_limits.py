# SPDX-License-Identifier: BSD-3-Clause
"""posthaste-link at its stated limits. They take long: tools/test --only link."""
import resource
import selectors
import signal

import pytest

from lab import clock
from lab.link_site import LinkSite, Program
from lab.sdk_programs import SdkPrograms
from testkit.link_ends import Key, both_ways, dropping

pytestmark = pytest.mark.timed
CALLERS_MAX = 4096
STREAMS_MAX = 1000


@pytest.fixture(autouse=True)
def many_descriptors():
    resource.setrlimit(resource.RLIMIT_NOFILE, 2 * resource.getrlimit(resource.RLIMIT_NOFILE)[1:])


@pytest.mark.parametrize("seconds", [15, 120, 540])
def test_a_session_of_the_official_sdk_outlives_its_network(lab, seconds):
    site = LinkSite(lab, sockets=True)
    sdk = SdkPrograms(site)
    sdk.everything_over_stdio("mcp/stdio")
    sessions = sdk.start("mcp_idle_sessions", ways=[sdk.over_stdio("mcp/stdio")] * 3)
    assert sessions.read() == "ready"
    with dropping(site.callers.space):
        lab.clock.let_pass(seconds)
    back_at = clock.now()
    sessions.proceed()
    assert sessions.read() == ["ok"] * 3
    print(f"\nmeasured: answers {clock.now() - back_at:.1f} s after {seconds} s of outage")


def test_one_id_may_have_all_connections_until_another_comes(lab, laptop):
    key, server = Key(lab, "crowd"), laptop.provider()
    for count in (1, *4 * [CALLERS_MAX // 4]):  # each caller takes five descriptors
        Program(lab, laptop.space, lab.build / "tests/e2e/link/link_crowd/link-crowd",
                server.link.id, key.file, count)
    server.link.await_line(f"^refused {key.id}: the limit of {CALLERS_MAX} conn", seconds=120)
    both_ways(*laptop.caller().ends(server), 10_000_000)
    assert len(server.link.lines("has disconnected")) == 1
    server.link.signal(signal.SIGUSR1)
    server.link.await_line(f"^{CALLERS_MAX} callers in total")
    print(f"\nmeasured: {CALLERS_MAX} callers take {server.link.memory_kib('VmHWM') >> 10} MiB")


def test_a_newcomer_is_served_while_all_streams_are_stalled(laptop):
    for buffer in ("rmem", "wmem"):  # else the kernel would hold gigabytes
        laptop.space.run("sysctl", f"net.ipv4.tcp_{buffer}=4096 65536 65536")
    server, caller = laptop.provider(), laptop.caller()
    ends = [end for _ in range(STREAMS_MAX) for end in (caller.dial(), server.accept())]
    with selectors.DefaultSelector() as selector:
        for end in ends:
            selector.register(end, selectors.EVENT_WRITE)
        while writable := selector.select(2):
            for key, _ in writable:
                key.fileobj.send(bytes(1 << 16))
    both_ways(laptop.caller().dial(), server.accept(), 10_000_000)
    peak = server.link.memory_kib("VmHWM") >> 10
    print(f"\nmeasured: {STREAMS_MAX} streams that are stalled both ways take {peak} MiB")
    assert peak < STREAMS_MAX * (256 + 320) / 1024 + 128
