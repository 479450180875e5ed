# SPDX-License-Identifier: BSD-3-Clause
"""tools/tidy.py applies the same rules to C and C++."""
import pathlib

import pytest

from checks.scratch import Repository
from tidy import LONGER_CLASSES


@pytest.mark.parametrize("name", ["tools/client/c/bad.c", "tools/client/c/bad.cpp"])
def test_a_source_that_breaks_the_rules_is_reported(tmp_path: pathlib.Path, name: str) -> None:
    tree = Repository(tmp_path)
    tree.write({name: '#include "routing/rib.h"\nvoid f(void) {' + "\n" * 70 + "}" + ";" * 100})
    lines = tree.run("tidy").stdout.splitlines()
    rules = {line.split(": ")[1] for line in lines if line.startswith(f"{name}:")}
    assert rules == {"build", "columns", "layers", "licence", "size", "text"}


def violations(tree: Repository, rule: str) -> list[str]:
    return [line for line in tree.run("tidy").stdout.splitlines() if f": {rule}: " in line]


@pytest.mark.parametrize(("name", "function"), [
    ("routing/long.h", "void f() {{{}}}\n"), ("tools/long.py", "def f():{}    pass\n")])
def test_functions_have_a_limit_and_files_have_none(tmp_path: pathlib.Path, name: str,
                                                    function: str) -> None:
    tree = Repository(tmp_path)
    tree.write({name: function.format("\n" * 69) * 20 + function.format("\n" * 70)})
    assert violations(tree, "size") == [f"{name}:1401: size: f has 71 > 70 lines"]


def test_links_and_names_of_pages_lead_to_files_and_headings(tmp_path: pathlib.Path) -> None:
    tree = Repository(tmp_path)
    tree.write({"routing/a.md": "## The cluster's `key`\n[x](#the-clusters-key) [x](#gone)\n",
                "gossip/b.md": "[x](../routing/a.md#the-clusters-key) [x](../routing) [x](a.md)\n"
                               "[x](https://example.org/c.md) [x](../routing/a.md#key)\n",
                "gossip/c.h": "// See a.md, routing/a.md#the-clusters-key and gossip/a.md.\n"})
    assert [line for line in violations(tree, "link") if not line.startswith("tools/")] == [
        "gossip/b.md:1: link: 'a.md' leads to no file",
        "gossip/b.md:2: link: '../routing/a.md#key' leads to no heading",
        "gossip/c.h:1: link: 'gossip/a.md' leads to no file",
        "routing/a.md:2: link: '#gone' leads to no heading"]


def test_the_options_of_meson_may_stand_at_the_top_level(tmp_path: pathlib.Path) -> None:
    tree = Repository(tmp_path)
    tree.write({"meson_options.txt": "", "options.txt": ""})
    assert [line for line in violations(tree, "layout") if "top level" in line] == [
        "options.txt:1: layout: outside the agreed top level"]


def test_a_folder_includes_only_those_above_it(tmp_path: pathlib.Path) -> None:
    tree = Repository(tmp_path)
    tree.write({"controlplane/README.md": "May include: `controlplane/`.\n"
                                          "| [`low/`](low) |\n### Group\n| [`high/`](high) |\n",
                "controlplane/low/README.md": "May include: `routing/`.\n",
                "controlplane/high/README.md": "May include: `routing/`.\n",
                "controlplane/low/a.h": '#include "controlplane/high/b.h"\n',
                "controlplane/high/b.h": '#include "controlplane/low/a.h"\n'
                                         '#include "controlplane/router.h"\n'})
    assert [line.split(": ")[0] for line in violations(tree, "layers")] == [
        "controlplane/high/b.h:2", "controlplane/low/a.h:1"]


def test_a_folder_cannot_go_round_the_order(tmp_path: pathlib.Path) -> None:
    tree = Repository(tmp_path)
    tree.write({"controlplane/README.md": "| [`low/`](low) |\n",
                "controlplane/low/README.md": "May include: `controlplane/new/`.\n",
                "controlplane/low/a.h": "", "controlplane/new/b.h": ""})
    assert [line.split(":")[0] for line in violations(tree, "layers")] == [
        "controlplane/low/README.md", "controlplane/README.md"]


@pytest.mark.parametrize(("folder", "second", "found"), [
    ("routing", "Table", 1), ("routing", "Index", 0), ("gossip", "Table", 1)])
def test_a_long_class_gains_nothing_by_a_second_file(tmp_path: pathlib.Path, folder: str,
                                                     second: str, found: int) -> None:
    tree = Repository(tmp_path)
    body = "{" + "\n" * 59 + "}\n"
    tree.write({f"{folder}/table.cpp": f"void Table::add() {body}" * 8,
                f"{folder}/more.cpp": f"std::string {second}::name() const {body}"})
    assert len(violations(tree, "classes")) == found


@pytest.mark.parametrize(("folder", "growth", "found"), [
    ("gossip/claims", 0, 0), ("gossip/claims", 1, 1), ("gossip/seal", 0, 1)])
def test_a_listed_class_keeps_its_size_only_in_its_folder(tmp_path: pathlib.Path, folder: str,
                                                          growth: int, found: int) -> None:
    tree = Repository(tmp_path)
    lines = LONGER_CLASSES["gossip/claims", "Session"] + growth
    tree.write({f"{folder}/session.cpp": "void Session::step() {}\n" * lines})
    assert len(violations(tree, "classes")) == found


def test_scripts_and_packaging_name_no_version(tmp_path: pathlib.Path) -> None:
    named = ["clang++-14 a.cpp", "install libclang-rt-19-dev", "g++-12", "/usr/bin/python3.11",
             "DPDK_ABI = 23", "librte-net-i40e25", "librte_eal.so.23", "pmds-25.0", "trixie"]
    others = ["clang++ -std=c++20  # clang-14 warns", "librte-net-e1000-$(DPDK_ABI)", "python3 -B"]
    files = ["tools/packaging/debian/control", "tools/script"]
    text = "\n".join(["#!/bin/sh", *named, *others])
    tree = Repository(tmp_path)
    tree.write(dict.fromkeys([*files, "tools/README.md"], text))
    assert {line.split(": ")[0] for line in violations(tree, "versions")} == {
        f"{name}:{number}" for name in files for number in range(2, 2 + len(named))}


@pytest.mark.parametrize("line", ["time.monotonic()", "read = time.time_ns",
                                  "from time import perf_counter", "datetime.datetime.now()"])
def test_tests_and_the_laboratory_may_not_read_a_real_clock(tmp_path, line):
    tree = Repository(tmp_path)
    tree.write({name: f"{line}\nclock.now()\n"
                for name in ("tests/a.py", "tools/lab/b.py", "tools/client/c.py")})
    assert [each.partition(": ")[0] for each in violations(tree, "clock")] == [
        "tests/a.py:1", "tools/lab/b.py:1"]
