# SPDX-License-Identifier: BSD-3-Clause
"""A function for each row. All ways of a row end at the same server, the one behind NAT."""
from __future__ import annotations

import filecmp
import json
import random
import statistics
import time
from collections.abc import Iterator
from typing import NamedTuple

from benchmark.clients.figures import Figure, at_least, at_most, details
from lab import servers
from lab.emulated_path import EmulatedPath
from lab.link import Link
from lab.link_site import LinkSite
from lab.sdk_programs import EVERYTHING_PORT, SdkPrograms, over_http

IPERF_PORT = 5201
LOOPBACK = "127.0.0.1"
MEGABYTES_PER_SECOND = at_least(10)


class Plan(NamedTuple):
    small_rounds: int = 600
    large_rounds: int = 60
    iperf_seconds: int = 10
    file_bytes: int = 100_000_000
    requests: int = 100_000


QUICK = Plan(small_rounds=6, large_rounds=2, iperf_seconds=1, file_bytes=100_000, requests=200)


def check_provider(hidden: Link, caller: Link) -> None:
    assert caller.lines(f"^connected to {hidden.id}"), f"another provider\n{caller.text()}"


def echo(site: LinkSite, plan: Plan) -> Iterator[Figure]:
    sdk = SdkPrograms(site)
    _, (_, hidden) = sdk.everything_over_http("mcp/http", prefer_hidden=True)
    sdk.everything_over_stdio("mcp/stdio", prefer_hidden=True)
    servers.start_haproxy(site, site.hidden, EVERYTHING_PORT)
    caller = site.connect("mcp/http")
    ways = {"link": over_http(caller.port), "haproxy": over_http(servers.HAPROXY_PORT),
            "direct": over_http(EVERYTHING_PORT, site.hidden.direct),
            "link stdio": sdk.over_stdio("mcp/stdio"),
            "local stdio": {"command": [*sdk.package("server-everything"), "stdio"]}}
    loads = [{"size": size, "rounds": rounds, "warm_up": rounds // 3}
             for size, rounds in ((20, plan.small_rounds), (1_000_000, plan.large_rounds))]
    small, large = sdk.start("mcp_echo_times", ways=ways, loads=loads).read()
    check_provider(hidden, caller)
    for size, times, goal in (("20 bytes", small, 1.1), ("1 MB", large, 1.3)):
        medians = {way: statistics.median(each) for way, each in times.items()}
        for way, title, others in (("link", "HTTP", ("haproxy", "direct")),
                                   ("link stdio", "stdio", ("local stdio",))):
            shown = ", ".join(f"{name} {medians[name]:.2f}" for name in (way, *others))
            slowest = ", ".join(f"{percentile_99(times[name]):.1f}" for name in (way, *others))
            yield Figure(f"{size}, {title}", medians[way] / medians["haproxy"], at_most(goal),
                         details(f"ms: {shown}", f"99 %: {slowest}"))


def percentile_99(times: list[float]) -> float:
    return sorted(times)[len(times) * 99 // 100]


def far_ways(site: LinkSite, name: str, number: int) -> tuple[EmulatedPath, Link, Link]:
    """The long path, the provider of a port, and a listener for it at the far end of the path."""
    path = servers.long_path(site)
    _, hidden = site.expose(name, number, prefer_hidden=True)
    # After a lost frame, the caller would not wait for the preferred provider.
    site.trusted.write_text(f"{hidden.id}\n")
    return path, hidden, site.connect(name, space=path.host)


def beside_tcp(case: str, path: EmulatedPath, link_rate: float, tcp_rate: float) -> Figure:
    algorithm = path.host.run("cat", "/proc/sys/net/ipv4/tcp_congestion_control").stdout.strip()
    is_late = any(each.overrun or each.late_ns_max > 10e6 for each in path.counters())
    return Figure(case, link_rate, MEGABYTES_PER_SECOND,
                  details(f"direct TCP with {algorithm} {tcp_rate:.2f}",
                          "the relay was late" * is_late))


def iperf3(site: LinkSite, plan: Plan) -> Iterator[Figure]:
    _, server = site.serve(IPERF_PORT, "iperf3", "--server", "--forceflush")
    path, hidden, caller = far_ways(site, "bench/iperf3", IPERF_PORT)
    finished = 0

    def rate(host: str, number: int, *options: str) -> float:
        nonlocal finished
        server.await_text("Server listening", finished + 1)  # it listens anew for each test
        report = json.loads(path.host.run(
            "iperf3", "--client", host, "--port", number, "--json", "--time", plan.iperf_seconds,
            *options, timeout=120).stdout)
        finished += 1
        assert "error" not in report, report["error"]
        return float(report["end"]["sum_received"]["bits_per_second"]) / 8e6

    for case, options in (("to the provider", ()), ("from the provider", ("--reverse",))):
        yield beside_tcp(case, path, rate(LOOPBACK, caller.port, *options),
                         rate(site.hidden.direct, IPERF_PORT, *options))
    check_provider(hidden, caller)


def rsync(site: LinkSite, plan: Plan) -> Iterator[Figure]:
    module = servers.start_rsync(site)
    path, hidden, caller = far_ways(site, "bench/rsync", servers.RSYNC_PORT)
    original = site.lab.folder / "original"
    original.write_bytes(random.randbytes(plan.file_bytes))

    def rate(host: str, number: int) -> float:
        began = time.monotonic()
        path.host.run("rsync", "-c", original, f"rsync://{host}:{number}/files/{host}", timeout=500)
        seconds = time.monotonic() - began
        assert filecmp.cmp(original, module / host, shallow=False), "the files differ"
        return plan.file_bytes / 1e6 / seconds

    yield beside_tcp("to the provider", path, rate(LOOPBACK, caller.port),
                     rate(site.hidden.direct, servers.RSYNC_PORT))
    check_provider(hidden, caller)


def h2load(site: LinkSite, plan: Plan) -> Iterator[Figure]:
    servers.start_nginx(site)
    _, hidden = site.expose("bench/nginx", servers.NGINX_PORT, prefer_hidden=True)
    servers.start_haproxy(site, site.hidden, servers.NGINX_PORT)
    caller = site.connect("bench/nginx")

    def rate(host: str, number: int) -> float:
        load = servers.h2load(site, host, number, plan.requests)
        assert load.succeeded == plan.requests, load.output
        return load.per_second

    link, haproxy, direct = (rate(LOOPBACK, caller.port), rate(LOOPBACK, servers.HAPROXY_PORT),
                             rate(site.hidden.direct, servers.NGINX_PORT))
    check_provider(hidden, caller)
    peaks = " and ".join(f"{end.memory_kib('VmHWM') / 1024:.1f}" for end in (caller, hidden))
    yield Figure(f"{servers.CONNECTIONS} connections", link / haproxy, None, details(
        f"requests/s: link {link:.0f}, haproxy {haproxy:.0f}, direct {direct:.0f}",
        f"peak memory of connect and expose {peaks} MiB"))
