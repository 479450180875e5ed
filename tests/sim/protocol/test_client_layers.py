# SPDX-License-Identifier: BSD-3-Clause
"""The C client's calls and includes go one way, in the order of tools/client/c/README.md."""
import graphlib
import json
import pathlib
import re
import subprocess

import pytest

SOURCES = pathlib.Path(__file__).resolve().parents[3] / "tools/client/c"
FOLDERS = re.findall(r"^\| `([\w/]+)/` \|", (SOURCES / "README.md").read_text(), re.M)


def rank(name):
    return FOLDERS.index(name.rpartition("/")[0])


def symbols(objects, option):
    """Pairs of a source and a symbol. One process reads all objects, since nm starts slowly."""
    sources = {str(path): name for name, path in objects.items()}
    listing = subprocess.check_output(
        ["nm", "--extern-only", "--portability", "--print-file-name", option, *sources], text=True)
    return [(sources[path], symbol) for path, symbol in re.findall(r"^(.+): (\S+)", listing, re.M)]


@pytest.fixture(name="objects", scope="module")
def objects_by_source(build):
    units = json.loads((build / "compile_commands.json").read_text())
    objects = {unit["file"].partition("tools/client/c/")[2]: build / unit["output"]
               for unit in units if unit["output"].startswith("tools/client/c/libposthaste.so")}
    assert "protocol/core.c" in objects
    return objects


@pytest.fixture(name="calls", scope="module")
def symbols_by_user_and_owner(objects):
    """Such as {("api/agent.c", "protocol/core.c"): ["ph_core_due"]}."""
    owners = {symbol: name for name, symbol in symbols(objects, "--defined-only")}
    calls = {}
    for name, symbol in symbols(objects, "--undefined-only"):
        if symbol in owners:
            calls.setdefault((name, owners[symbol]), []).append(symbol)
    return calls


def test_no_file_calls_a_higher_folder(calls):
    assert {pair: names for pair, names in calls.items() if rank(pair[0]) < rank(pair[1])} == {}


def test_no_files_call_each_other_in_a_cycle(calls):
    graph = graphlib.TopologicalSorter()
    for user, owner in calls:
        graph.add(user, owner)
    graph.prepare()  # its error lists the files of a cycle


def test_no_file_includes_a_higher_folder():
    includes = [(path.relative_to(SOURCES).as_posix(), header)
                for path in SOURCES.glob("*/**/*.[ch]")
                for header in re.findall(r'^#include "(.+/.+)"', path.read_text(), re.M)]
    assert includes
    assert [pair for pair in includes if rank(pair[0]) < rank(pair[1])] == []


@pytest.mark.parametrize("library", ["tools/client/c/libposthaste.so",
                                     "tests/sim/libclient-simulation.so"])
def test_the_tests_run_with_assertions(build, library):
    assert b"may_become(delivery, state)" in (build / library).read_bytes()
