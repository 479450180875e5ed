# SPDX-License-Identifier: BSD-3-Clause
"""`tools/bench messages` with tiny counts: what it counts and prints, not how fast it is."""
import json
import pathlib
import re
import shutil

import pytest

from benchmark import bench_messages
from benchmark.clients.programs import Libraries
from benchmark.messages import node, rows, servers, table
from benchmark.messages.turns import FAULTS, Turn
from e2e.benchmarks.commands import command, command_line
from lab.namespaces import run
from testing import earlier_release

TOOLS = pathlib.Path(__file__).resolve().parents[3] / "tools"
WITHOUT_PRIVILEGES = ("setpriv", "--bounding-set=-all", "--inh-caps=-all")

# Stands before the library, and does something to the messages of a stream by their numbers.
WRAPPER = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <poll.h>
#include <posthaste.h>

ph_error ph_send(ph_agent* agent, ph_address to, const void* data, size_t bytes, ph_flags flags) {
    static int number;
    __typeof__(ph_send)* const real = dlsym(RTLD_NEXT, "ph_send");
    switch (++number) { CASES }
    return real(agent, to, data, bytes, flags);
}
"""
FAULTY = """
    case 10: return PH_OK;
    case 20: real(agent, to, data, bytes, flags); break;
    case 30: ((char*)data)[bytes - 1] ^= 1; break;
"""
STALLING = "case 10: poll(0, 0, 100);"


def preloaded(cases, folder):
    run("gcc", "-shared", "-fPIC", "-I", TOOLS / "client/c", "-o", folder / "wrapper.so", "-x", "c",
        "-", input=WRAPPER.replace("CASES", cases))
    return "env", f"LD_PRELOAD={folder / 'wrapper.so'}"


@pytest.fixture(name="bench")
def bench_in_a_namespace(lab, build):
    space = lab.namespace("bench")

    def bench(*words, before=()):
        return space.run(*WITHOUT_PRIVILEGES, *before, *command_line("messages", build),
                         "--patience", 20, *words, check=False, timeout=300)
    return bench


def download_node_packages(build):
    """The benchmark's namespace has no network."""
    node.node_clients(Libraries.of(TOOLS.parent, build).javascript())


def assert_complete(line, *systems):
    for system in ("posthaste", *systems):
        side = line[system]
        assert side["expected"] == line["posthaste"]["expected"], line
        assert not any(side[name] for name in FAULTS), line
        assert side["median"] > 0 or line["row"].endswith("idle"), line


@pytest.mark.bench
def test_each_row_counts_every_message_of_both_sides(bench, build):
    download_node_packages(build)
    done = bench("--quick", "--json", "--beside", "nats", "--buffers", "default")
    assert done.returncode == 0, done.stderr
    (only,) = json.loads(done.stdout)["tables"]
    assert only["socket_buffer"] == min(212_992, servers.buffer_limit())
    assert [(line["row"], line["posthaste"]["expected"], line["goal"] or line["bound"])
            for line in only["lines"]] == [
        ("request", 5, 4), ("many", 40, 1.5), ("many", 40, 1), ("agent", 100, 3.5),
        ("agent-1300", 100, 1.3), ("capability", 100, 1.5), ("names-2", 100, None),
        ("names-50", 100, None), ("64k", 5, 1.2), ("1m", 5, 1.2),
        ("all", 16 * 20, 1.1), ("mixed-150", 100, None), ("mixed-1300", 100, 1.1),
        ("mixed-4k", 100, 1.1), ("8k", 100, 1), ("window-32", 100, 4), ("window-1024", 100, 1),
        ("one-way", 100, 1.2), *[("rate-1000", 5, None)] * 2, *[("rate-10000", 5, None)] * 4,
        ("many-warm", 40, 1.2), ("many-warm", 40, 1), *[("slow-workers", 5, None)] * 2,
        *[("slow-workers-16", 40, None)] * 2, ("cluster", 5, 2.5), ("cluster-10000", 5, 3),
        ("one-core", 5, 1.4), ("paused", 4 * 20, 15_000), ("overload", 2 * 100, 0.9),
        ("idle", 0, 0.1), ("gate", 5, 0.8), ("gate-1m", 5, 0.8), ("gate-asyncio", 5, None),
        ("gate-asyncio-1m", 5, None), ("gate-idle", 0, 50_000), ("gate-idle", 0, 0.1),
        ("gate-killed", 100, 2_500_000), ("router-killed", 100, 2_500_000),
        ("asyncio", 5, None), ("asyncio-32", 100, None),
        ("asyncio-stream", 100, None), ("asyncio-send", 100, None), ("asyncio-64k", 5, None),
        ("asyncio-1m", 5, None), ("node", 5, 1.5), ("node-send", 100, None), ("node-64k", 5, None),
        ("node-1m", 5, None)]
    for line in only["lines"]:
        assert_complete(line, *([] if line["row"].endswith("-killed") else ["nats-server"]))
        row, = (row for row in rows.ROWS if row.name == line["row"])
        assert len(line["clients"]) == (0 if row.kills else 1 if row.python or row.node else 2)
        assert_complete(line | line["clients"], *line["clients"])
    assert "veth-8k is skipped: network namespaces are not available" in done.stderr


@pytest.mark.bench
def test_veth_rows_cross_their_links(lab, build):
    done = lab.namespace("bench").run(
        *command_line("messages", build), "--quick", "--json", "--patience", 20, "--messages", 2000,
        "--beside", "nats", "--buffers", "default", "--only", "veth-request,veth-100mbit")
    request, limited = json.loads(done.stdout)["tables"][0]["lines"]
    for line in (request, limited):
        assert_complete(line | line["clients"], *table.NATS_CLIENTS)
    for system in ("posthaste", "nats-server"):
        assert limited[system]["median"] * 1000 * 8 < 105e6


@pytest.mark.bench
def test_an_earlier_checkout_can_use_its_own_router(bench, build, tmp_path):
    router = tmp_path / "build-release/controlplane/posthaste"
    router.parent.mkdir(parents=True)
    router.write_text(f'#!/bin/sh\necho >>"$0.log"\nexec "{build}/controlplane/posthaste" "$@"')
    router.chmod(0o755)
    (tmp_path / "tools").symlink_to(TOOLS)
    (tmp_path / "build-release/tools").symlink_to(build / "tools")
    done = bench("--quick", "--json", "--only", "request,gate", "--buffers", "default",
                 "--earlier", tmp_path, "--own-router")
    assert done.returncode == 0, done.stderr
    assert router.with_suffix(".log").read_text() == "\n\n"
    for line in json.loads(done.stdout)["tables"][0]["lines"]:
        assert_complete(line, "earlier")


@pytest.mark.bench
def test_valkey_and_zeromq_count_every_message_in_both_tables(bench):
    done = bench("--quick", "--json", "--beside", "valkey,zeromq",
                 "--only", "many,mixed-4k,window-32,paused")
    assert done.returncode == 0, done.stderr
    figures = json.loads(done.stdout)
    assert len(figures["versions"]) == 2 and figures["nats_server"] is None
    assert [each["socket_buffer"] for each in figures["tables"]] == bench_messages.buffers_of(
        "both", servers.buffer_limit())
    for each, count in zip(figures["tables"], (5, 4)):
        assert len(each["lines"]) == count
        for line in each["lines"]:
            assert_complete(line, "valkey", "zeromq")


@pytest.mark.bench
def test_a_named_server_is_used_and_a_missing_system_is_left_out(bench, build, tmp_path):
    server, load = tmp_path / "another-server", tmp_path / "message-load"
    server.write_text('#!/bin/sh\n[ "$1" = --version ] || exec nats-server "$@"\n'
                      "echo nats-server: v9.8.7\n")
    server.chmod(0o755)
    shutil.copy(build / "tools/benchmark/messages/message-load", load)
    words = ("--quick", "--only", "request", "--buffers", "default", "--load", load)
    done = bench(*words, "--nats-server", server)
    assert done.returncode == 0, done.stderr
    assert "| nats-server 9.8.7 | speed ratio | goal | result | libnats " in done.stdout
    assert "valkey is skipped" in done.stderr and "zeromq is skipped" in done.stderr
    done = bench(*words, "--beside", "zeromq")
    assert done.returncode == 1 and "install the package libzmq3-dev" in done.stderr


@pytest.mark.bench
def test_times_count_from_the_plan_so_a_stall_delays_later_messages(bench, tmp_path):
    done = bench("--alone", "--turns", 1, "--messages", 100, "--only", "one-way", "--json",
                 "--buffers", "default", before=preloaded(STALLING, tmp_path))
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout)["tables"][0]["lines"][0]["posthaste"]["median"] > 80_000


@pytest.mark.bench
def test_the_clients_are_measured(bench):
    done = bench("--alone", "--repeat", "1", "--messages", "200", "--requests", "10", "--json",
                 "--only", "agent,asyncio", "--buffers", "default")
    assert done.returncode == 0, done.stderr
    figures = json.loads(done.stdout)
    assert all(figures[case]["posthaste"] > 0 for case in ("messages_per_second", "request_us"))
    assert [line["posthaste"]["expected"] for line in figures["tables"][0]["lines"]] == [200, 10]


@pytest.mark.bench
def test_the_stand_in_is_named_and_a_folder_takes_its_place(bench, tmp_path):
    words = ("--quick", "--only", "asyncio", "--buffers", "default")
    assert "; with a stand-in for nats.py |" in bench(*words).stdout
    done = bench(*words, "--nats-py", tmp_path)
    assert done.returncode == 2 and "does not have the source of nats.py" in done.stderr
    (tmp_path / "nats/aio").mkdir(parents=True)
    (tmp_path / "nats/aio/client.py").touch()
    (tmp_path / "nats/__init__.py").write_text("raise SystemExit('this folder was imported')")
    done = bench(*words, "--nats-py", tmp_path)
    assert done.returncode == 1 and "this folder was imported" in done.stderr


@pytest.mark.bench
def test_an_earlier_release_takes_the_place_of_nats(bench, build):
    try:
        earlier_release.full_name(earlier_release.RELEASE)
    except earlier_release.MissingCommit as missing:
        pytest.skip(str(missing))
    download_node_packages(build)
    earlier_release.javascript_of()
    done = bench("--quick", "--json", "--libraries", "--buffers", "default",
                 "--earlier", earlier_release.VERSION)
    assert done.returncode == 0, done.stderr
    lines = json.loads(done.stdout)["tables"][0]["lines"]
    assert [(line["row"], line["goal"]) for line in lines] == [(row, 1) for row in rows.LIBRARIES]
    for line in lines:
        assert_complete(line, "earlier")


@pytest.mark.bench
def test_a_program_calls_the_chosen_library_of_another_abi_version(build, earlier_clients):
    libraries = Libraries.of(earlier_clients)
    done = run("env", *map("=".join, libraries.environment().items()), "LD_BIND_NOW=1",
               "LD_DEBUG=bindings", build / "tools/benchmark/messages/message-load", check=False)
    targets = re.findall(r"binding file \S+/message-load .* to (\S+) .*`ph_\w+'", done.stderr)
    assert {pathlib.Path(each).parent for each in targets} == {libraries.c}


@pytest.mark.bench
def test_a_lost_a_repeated_and_a_damaged_message_are_in_the_table(bench, tmp_path):
    done = bench("--quick", "--alone", "--only", "mixed-1300", "--buffers", "default",
                 "--patience", 6, before=preloaded(FAULTY, tmp_path))
    assert done.returncode == 1 and "wrong contents" in done.stderr, done.stderr
    assert done.stdout.splitlines()[2].endswith(
        "; 2 of 100 lost; 1 damaged; 1 repeated |  |  | 1.1 | missed |")


def turns(figure, *values, lost=0):
    return [Turn(expected=50, lost=lost, **{figure: value}) for value in values]


def test_a_line_has_medians_ranges_and_the_best_way_of_nats():
    request, _, agent, *_ = rows.ROWS
    lines = [
        *table.results(request, turns("median_us", 30, 50, 25),
                       {"slow": turns("median_us", 200), "fast": turns("median_us", 120)}, {}),
        *table.results(agent, turns("per_second", 3.499e6),
                       {"slow": turns("per_second", 9e5), "fast": turns("per_second", 1e6)}, {}),
        *table.results(agent, turns("per_second", 8e6, lost=1), {"": turns("per_second", 8e5)},
                       {})]
    assert table.markdown("Heading", "nats", {}, lines).splitlines() == [
        "| Heading | posthaste | nats | speed ratio | goal | result |",
        "|---|---:|---:|---:|---:|---|",
        "| request and reply, 100 bytes | 30.0 us (25.0 to 50.0) | 120 us | 4.00 | 4.0 | met |",
        "| stream to an agent, 100 bytes | 3.50 M/s | 1.00 M/s | 3.49 | 3.5 | missed |",
        "| stream to an agent, 100 bytes | 8.00 M/s; 1 of 50 lost | 800 k/s | 10.00 | 3.5 "
        "| missed |"]


@pytest.mark.parametrize("library, single, ratio, result", [
    ((400, 500), (200, 220), "2.00", "met"), ((200, 220), (400, 500), "2.00", "met"),
    ((400, 500), (68, 100), "0.80 (tie)", "missed"), ((400, 500), (69, 99), "0.80", "missed"),
    ((400, 500), (110, 310), "2.00 (tie)", "met"), ((400, 500), (90, 110), "0.95 (tie)", "met")])
def test_the_better_client_counts_and_overlapping_ranges_tie(library, single, ratio, result):
    ways = {"": turns("median_us", *library), rows.SINGLE_THREADED: turns("median_us", *single)}
    line, = table.results(rows.ROWS[0].with_goal(1), turns("median_us", 100, 110), ways, {})
    assert line.cells([])[3:] == [ratio, "1.0", result]


def test_a_bound_is_for_the_own_figure_and_other_systems_have_columns():
    named = {row.name: row for row in rows.ROWS}
    lines = [*table.results(named["paused"], turns("longest_us", 40_000),
                            {"": turns("longest_us", 4_000)}, {"valkey": turns("longest_us", 900)}),
             *table.results(named["overload"], turns("of_highest", 0.45), {}, {})]
    assert [line.split(" | ", 1)[1] for line in
            table.markdown("", "nats", {"valkey": "Valkey 9"}, lines).splitlines()[2:]] == [
        "40.0 ms | 4.00 ms | 0.10 | at most 15 ms | missed | 900 us |",
        "45.0 % |  |  | at least 90 % | missed |  |"]


@pytest.mark.parametrize("limit, sizes", [(1 << 24, ["4 MiB", "208 KiB (Linux's default)"]),
                                          (1 << 20, ["1 MiB", "208 KiB (Linux's default)"]),
                                          (212_992, ["208 KiB (Linux's default)"])])
def test_headings_have_the_buffers_that_the_machine_allows(limit, sizes, capsys):
    assert [bench_messages.heading(size) for size in bench_messages.buffers_of("both", limit)] == [
        f"Socket buffers of {size}" for size in sizes]
    assert ("sysctl -w net.core.rmem_max=4194304" in capsys.readouterr().err) == (limit < 1 << 22)


def test_a_wrong_row_is_refused_with_the_right_ones(build):
    done = command("messages")(build, "--only", "stream")
    assert done.returncode == 2 and "no row 'stream'; the rows are request, many" in done.stderr
