# SPDX-License-Identifier: BSD-3-Clause
"""Which files tools/lint.py gives to clang-tidy, and how its record moves."""
import os
import pathlib

import pytest

from lint import CHANGED_MAX, ESLINT, RECORD
from scratch import Repository
from testing import npm

GOOD = "int one(void) { return 1; }\n"
NO_INCLUDE = "uint8_t one(void) { return 1; }\n"
PROJECT = {
    "meson.build": "project('p', 'c', 'cpp')\nstatic_library('p', 'a.cpp', 'b.c', 'user.cpp')\n",
    "a.cpp": GOOD, "b.c": GOOD, "types.h": "#include <stdint.h>\n",
    "user.cpp": '#include "types.h"\n' + NO_INCLUDE}


@pytest.fixture(name="tree")
def recorded_project(tmp_path: pathlib.Path) -> Repository:
    tree = Repository(tmp_path / "tree")
    tree.commit({RECORD: tree.commit(PROJECT) + "\n"})
    return tree


def test_a_fresh_clone_finds_defects_in_c_and_cpp_behind_later_changes(tree: Repository) -> None:
    tree.commit({"a.cpp": NO_INCLUDE, "b.c": NO_INCLUDE})
    tree.commit({f"later{number}.cpp": GOOD for number in range(13)})
    done = tree.clone().run("lint")
    assert done.returncode == 1
    assert "a.cpp:1: clang-diagnostic-error" in done.stdout
    assert "b.c:1: clang-diagnostic-error" in done.stdout


def test_an_unchanged_file_must_compile_when_its_header_loses_an_include(tree: Repository) -> None:
    tree.commit({"types.h": "\n"})
    assert "user.cpp:2: clang-diagnostic-error" in tree.run("lint").stdout
    assert "skipped: clang-tidy on 1 unchanged" in tree.run("lint", "--includers=0").stdout


def test_the_record_moves_only_on_request_and_to_a_commit_that_passes(tree: Repository) -> None:
    tree.commit({"a.cpp": NO_INCLUDE})
    assert tree.run("lint", "--record").returncode == 1
    tree.write({"a.cpp": "#include <stdint.h>\n" + NO_INCLUDE})
    assert "commit the C and C++ files first" in tree.run("lint", "--record").stderr
    head = tree.commit({})
    assert tree.run("lint").returncode == 0
    assert tree.git("status", "--porcelain") == ""
    assert tree.run("lint", "--record").returncode == 0
    assert (tree.root / RECORD).read_text() == head + "\n"


def test_a_shallow_clone_checks_the_changes_it_has_and_names_the_rest(tree: Repository) -> None:
    oldest = tree.commit({"b.c": "\n" + GOOD})
    tree.commit({"a.cpp": NO_INCLUDE})
    shallow = tree.clone("--depth=2")
    said = shallow.run("lint").stdout
    assert f"skipped: clang-tidy on the changes up to {oldest[:8]}: the history has no" in said
    assert "a.cpp:1: clang-diagnostic-error" in said
    assert "no commit is named" in shallow.run("lint", "--record").stderr


def test_a_record_that_is_too_old_or_garbled_is_a_failure(tree: Repository) -> None:
    tree.commit({f"{number}.h": "\n" for number in range(CHANGED_MAX + 1)})
    done = tree.run("lint")
    assert done.returncode == 2 and "run tools/lint.py --record" in done.stderr
    tree.write({RECORD: "garbled\n"})
    done = tree.run("lint")
    assert done.returncode == 2 and "no commit is named garbled" in done.stderr


def test_a_clang_tidy_that_fails_without_findings_does_not_pass(tree: Repository) -> None:
    tree.write({"build-bin/clang-tidy": "#!/bin/sh\necho broken >&2\nexit 1\n",
                "a.cpp": "\n" + GOOD})
    (tree.root / "build-bin/clang-tidy").chmod(0o755)
    done = tree.run("lint", PATH=f"{tree.root}/build-bin:{os.environ['PATH']}")
    assert done.returncode == 2 and "broken" in done.stdout


def test_defects_in_javascript_are_found(tree: Repository) -> None:
    try:
        npm.packages(ESLINT)
    except npm.MissingProgram as missing:
        pytest.skip(str(missing))
    cache = tree.root / npm.CACHE.relative_to(npm.ROOT)
    cache.parent.mkdir()
    cache.symlink_to(npm.CACHE)
    tree.write({"good.mjs": "console.log(process.argv);\n", "page.js": "document.title = proces;\n",
                "broken.mjs": "let (;\n"})
    assert tree.run("lint", "good.mjs").returncode == 0
    done = tree.run("lint")
    assert done.returncode == 1 and "eslint: 3 files, 2 findings" in done.stdout
    assert "page.js:1: no-undef" in done.stdout and "broken.mjs:1: syntax" in done.stdout
