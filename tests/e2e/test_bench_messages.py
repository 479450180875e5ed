# SPDX-License-Identifier: BSD-3-Clause
"""`tools/bench messages` with tiny counts: what it counts and prints, not how fast it is."""
import json
import pathlib
import subprocess
import sys

import pytest

from benchmark import bench_messages
from benchmark.messages import rows, servers, table
from benchmark.messages.turns import Turn
from lab.namespaces import run
from testing import earlier_release

TOOLS = pathlib.Path(__file__).resolve().parents[2] / "tools"
WITHOUT_PRIVILEGES = ("setpriv", "--bounding-set=-all", "--inh-caps=-all")

# Stands before the library. Of a stream it drops message 10, sends 20 twice and damages 30.
FAULTY = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <posthaste.h>

ph_error ph_send(ph_agent* agent, ph_address to, const void* data, size_t bytes, ph_flags flags) {
    static int number;
    __typeof__(ph_send)* const real = dlsym(RTLD_NEXT, "ph_send");
    switch (++number) {
        case 10: return PH_OK;
        case 20: real(agent, to, data, bytes, flags); break;
        case 30: ((char*)data)[bytes - 1] ^= 1; break;
    }
    return real(agent, to, data, bytes, flags);
}
"""


@pytest.fixture(name="bench")
def bench_in_a_namespace(lab, build):
    space = lab.namespace("bench")

    def bench(*words, before=()):
        return space.run(*WITHOUT_PRIVILEGES, *before, sys.executable, "-B",
                         TOOLS / "benchmark/bench_messages.py", "--build", build,
                         "--patience", 20, *words, check=False, timeout=300)
    return bench


@pytest.mark.slow
def test_each_row_counts_every_message_of_both_sides(bench):
    done = bench("--quick", "--json")
    assert done.returncode == 0, done.stderr
    tables = json.loads(done.stdout)["tables"]
    assert tables[-1]["socket_buffer"] == min(212_992, servers.buffer_limit())
    for each in tables:
        assert [(line["row"], line["posthaste"]["expected"], line["goal"])
                for line in each["lines"]] == [
            ("request", 5, 4), ("many", 40, 1.5), ("many", 40, 1), ("agent", 100, 3.5),
            ("agent-1300", 100, 1.3), ("capability", 100, 1.5), ("64k", 5, 1.2), ("1m", 5, 1.2),
            ("all", 16 * 20, 1.1), ("asyncio", 5, None), ("asyncio-32", 5, None),
            ("asyncio-stream", 100, None), ("asyncio-1m", 5, None)]
        for line in each["lines"]:
            assert line["nats-server"]["expected"] == line["posthaste"]["expected"]
            for side in (line["posthaste"], line["nats-server"]):
                assert side["median"] > 0 and not any(side[name] for name in table.FAULTS), line


@pytest.mark.slow
def test_the_clients_are_measured(bench):
    done = bench("--alone", "--repeat", "1", "--messages", "5000", "--requests", "50", "--json",
                 "--only", "agent,asyncio", "--buffers", "default")
    assert done.returncode == 0, done.stderr
    figures = json.loads(done.stdout)
    assert all(figures[case]["posthaste"] > 0 for case in ("messages_per_second", "request_us"))
    assert [line["posthaste"]["expected"] for line in figures["tables"][0]["lines"]] == [5000, 50]


@pytest.mark.slow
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


@pytest.mark.slow
def test_an_earlier_release_takes_the_place_of_nats(bench):
    try:
        earlier_release.full_name(earlier_release.RELEASES["0.2.0"])
    except earlier_release.MissingCommit as missing:
        pytest.skip(str(missing))
    done = bench("--quick", "--json", "--only", "agent,asyncio", "--buffers", "default",
                 "--earlier", "0.2.0")
    assert done.returncode == 0, done.stderr
    assert [(line["earlier"]["expected"], line["earlier"]["lost"], line["goal"]) for line in
            json.loads(done.stdout)["tables"][0]["lines"]] == [(100, 0, 1), (5, 0, 1)]


@pytest.mark.slow
def test_a_lost_a_repeated_and_a_damaged_message_are_in_the_table(bench, tmp_path):
    faulty = tmp_path / "faulty.so"
    run("gcc", "-shared", "-fPIC", "-I", TOOLS / "client/c", "-o", faulty, "-x", "c", "-",
        input=FAULTY)
    done = bench("--quick", "--alone", "--only", "agent", "--buffers", "default", "--patience", 6,
                 before=("env", f"LD_PRELOAD={faulty}"))
    assert done.returncode == 1 and "wrong contents" in done.stderr, done.stderr
    assert done.stdout.splitlines()[2].endswith(
        "; 2 of 100 lost; 1 damaged; 1 repeated |  |  | 3.5 | missed |")


def turns(figure, *values, lost=0):
    return [Turn(**{**dict.fromkeys(Turn._fields, 0), figure: value, "expected": 50, "lost": lost})
            for value in values]


def test_a_line_has_medians_ranges_and_the_best_way_of_nats():
    request, _, agent, *_ = rows.ROWS
    lines = [
        *table.results(request, turns("median_us", 30, 50, 25),
                       {"slow": turns("median_us", 200), "fast": turns("median_us", 120)}),
        *table.results(agent, turns("per_second", 3.499e6),
                       {"slow": turns("per_second", 9e5), "fast": turns("per_second", 1e6)}),
        *table.results(agent, turns("per_second", 8e6, lost=1), {"": turns("per_second", 8e5)})]
    assert table.markdown("Heading", "nats", lines).splitlines() == [
        "| Heading | posthaste | nats | speed ratio | goal | result |",
        "|---|---:|---:|---:|---:|---|",
        "| request and reply, 100 bytes | 30.0 us (25.0 to 50.0) | 120 us | 4.00 | 4.0 | met |",
        "| stream to an agent, 100 bytes | 3.50 M/s | 1.00 M/s | 3.49 | 3.5 | missed |",
        "| stream to an agent, 100 bytes | 8.00 M/s; 1 of 50 lost | 800 k/s | 10.00 | 3.5 "
        "| missed |"]


@pytest.mark.parametrize("limit, sizes", [(1 << 24, ["4 MiB", "208 KiB (Linux's default)"]),
                                          (1 << 20, ["1 MiB", "208 KiB (Linux's default)"]),
                                          (212_992, ["208 KiB (Linux's default)"])])
def test_headings_have_the_buffers_that_the_machine_allows(limit, sizes, capsys):
    assert [bench_messages.heading(size) for size in bench_messages.buffers_of("both", limit)] == [
        f"Socket buffers of {size}" for size in sizes]
    assert ("sysctl -w net.core.rmem_max=4194304" in capsys.readouterr().err) == (limit < 1 << 22)


def test_a_wrong_row_is_refused_with_the_right_ones():
    done = subprocess.run([sys.executable, "-B", TOOLS / "benchmark/bench_messages.py", "--only",
                           "stream"], capture_output=True, text=True, check=False)
    assert done.returncode == 2 and "no row 'stream'; the rows are request, many" in done.stderr
