# SPDX-License-Identifier: BSD-3-Clause
"""Which files tools/lint.py gives to clang-tidy, and what it caches."""
import os
import pathlib
import shutil

import pytest

from checks.scratch import Repository
from lint import ESLINT, PASSED_MAX, ROOT, SEPARATE_MAX
from testing import npm
from testing.toolchain import CLANG_TIDY

pytestmark = pytest.mark.slow

GOOD = "int one(void) { return 1; }\n"
NO_INCLUDE = "uint8_t one(void) { return 1; }\n"
DIVISION = "inline double half(int n) { return 1.0 * (n / 2); }\n"
MANY = {f"a{number}.cpp": f"int n{number};\n" for number in range(SEPARATE_MAX)}
PROJECT = {
    # The development build sets options of the project.
    **{path.name: path.read_text() for path in ROOT.glob("meson_options.txt")},
    "meson.build": "project('p', 'c', 'cpp')\nstatic_library('p', 'a.cpp', 'b.c', 'user.cpp')\n",
    "a.cpp": GOOD, "b.c": GOOD, "types.h": "#include <stdint.h>\n",
    "user.cpp": '#include "types.h"\n' + NO_INCLUDE}


@pytest.fixture(name="cache", autouse=True)
def own_cache(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> pathlib.Path:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    return tmp_path / "cache/posthaste/lint"


@pytest.fixture(name="parsed")
def count_parses(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch):
    """Runs lint.py, which must pass, and tells how many files clang-tidy parsed."""
    log, program = tmp_path / "parsed", tmp_path / "bin" / CLANG_TIDY
    program.parent.mkdir()
    program.write_text(f'#!/bin/sh\necho "$1" >>{log}\nexec {shutil.which(CLANG_TIDY)} "$@"\n')
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{program.parent}:{os.environ['PATH']}")

    def parsed(tree: Repository, *words: str, **env: str) -> int:
        log.write_text("")
        done = tree.run("lint", *words, **env)
        assert done.returncode == 0, done.stdout + done.stderr
        return log.read_text().count("--quiet")
    return parsed


@pytest.fixture(name="tree")
def released_project(tmp_path: pathlib.Path) -> Repository:
    tree = Repository(tmp_path / "tree")
    tree.commit(PROJECT)
    return tree


def test_a_fresh_clone_checks_all_changes_since_the_newest_release(tree: Repository) -> None:
    release = tree.commit({"released.cpp": NO_INCLUDE})
    tree.commit({"a.cpp": NO_INCLUDE, "b.c": NO_INCLUDE})
    tree.commit(MANY)
    clone = tree.clone()
    with open(clone.root / "tools/testing/earlier_release.py", "a") as module:
        module.write(f"RELEASE = '{release}'\n")
    done = clone.run("lint")
    assert done.returncode == 1 and "released.cpp" not in done.stdout
    assert "a.cpp:1: clang-diagnostic-error" in done.stdout
    assert "b.c:1: clang-diagnostic-error" in done.stdout
    assert clone.git("status", "--porcelain") == ""
    assert clone.run("lint", "--since=HEAD").returncode == 0
    assert clone.run("lint", "--since=unknown").returncode == 2


def test_only_a_commit_that_passed_becomes_the_baseline(tree: Repository, parsed, cache) -> None:
    assert tree.run("lint", "--record").returncode == 2  # the history has no release
    release = tree.git("rev-parse", "HEAD").strip()
    with open(tree.root / "tools/testing/earlier_release.py", "a") as module:
        module.write(f"RELEASE = '{release}'\n")
    tree.commit({"a.cpp": NO_INCLUDE})
    assert [tree.run("lint", *words).returncode for words in (["--record"], [])] == [1, 1]
    (tree.root / "a.cpp").unlink()
    assert "commit a.cpp first" in tree.run("lint", "--record").stderr
    tree.write({"a.cpp": "int fixed;\n"})
    assert "commit a.cpp first" in tree.run("lint", "--record").stderr
    tree.commit({"a.cpp": "int fixed;\n"})
    assert parsed(tree, "--record") == 1
    shutil.rmtree(cache)
    assert parsed(tree) == 0
    tree.commit({"b.c": NO_INCLUDE})
    assert "b.c:1: clang-diagnostic-error" in tree.run("lint").stdout
    tree.write({"tools/testing/lint_baseline.txt": "HEAD\n"})  # not a commit's full name
    assert f"2 C and C++ files since {release[:8]}" in tree.run("lint").stdout


def test_a_move_is_no_change_but_a_lost_include_is(tree: Repository, parsed) -> None:
    (tree.root / "types.h").unlink()
    tree.commit({"new/types.h": PROJECT["types.h"],
                 "user.cpp": '#include "new/types.h"\n' + NO_INCLUDE})
    assert parsed(tree) == 0
    tree.write({"user.cpp": NO_INCLUDE})
    assert "user.cpp:1: clang-diagnostic-error" in tree.run("lint").stdout


def test_a_unity_unit_reports_findings_in_sources_and_headers(tree: Repository) -> None:
    tree.write({**MANY, "a.cpp": DIVISION, "new.h": DIVISION.replace("half", "other")})
    said = tree.run("lint").stdout
    assert "\na.cpp:1: bugprone-integer-division" in said and "\nnew.h:1: bugprone-" in said


def test_colliding_names_in_a_unity_unit_are_no_finding(tree: Repository, parsed) -> None:
    tree.write({**MANY, "z.cpp": MANY["a0.cpp"]})
    assert parsed(tree) == 3


def test_only_a_large_change_hides_a_missing_include(tree: Repository, parsed) -> None:
    tree.write({**MANY, "a.cpp": PROJECT["types.h"], "user.cpp": NO_INCLUDE})
    assert [parsed(tree), parsed(tree)] == [1, 0]
    for argument in ("--all", "user.cpp"):
        assert "user.cpp:1: clang-diagnostic-error" in tree.run("lint", argument).stdout
    tree.write({"a.cpp": "\n" + PROJECT["types.h"], "user.cpp": "\n" + NO_INCLUDE})
    assert "user.cpp:2: clang-diagnostic-error" in tree.run("lint").stdout


def test_all_checks_an_unchanged_file_whose_header_lost_an_include(tree: Repository) -> None:
    tree.commit({"types.h": "\n"})
    assert "user.cpp:2: clang-diagnostic-error" in tree.run("lint", "--all").stdout


def test_a_shallow_clone_checks_the_changes_it_has_and_names_the_rest(tree: Repository) -> None:
    oldest = tree.commit({"b.c": "\n" + GOOD})
    tree.commit({"a.cpp": NO_INCLUDE})
    shallow = tree.clone("--depth=2")
    said = shallow.run("lint").stdout
    assert f"skipped: clang-tidy on the changes up to {oldest[:8]}: the history has no" in said
    assert "a.cpp:1: clang-diagnostic-error" in said


def test_a_clang_tidy_that_fails_without_findings_does_not_pass(tree: Repository) -> None:
    tree.write({f"build-bin/{CLANG_TIDY}": "#!/bin/sh\necho broken >&2\nexit 1\n",
                "a.cpp": "\n" + GOOD})
    (tree.root / "build-bin" / CLANG_TIDY).chmod(0o755)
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
                "broken.mjs": "let (;\n", "loose.ts": "export const a: any = 1;\n"})
    assert tree.run("lint", "good.mjs").returncode == 0
    done = tree.run("lint")
    assert done.returncode == 1 and "eslint: 4 files, 3 findings" in done.stdout
    assert "loose.ts:1: @typescript-eslint/no-explicit-any" in done.stdout
    assert "page.js:1: no-undef" in done.stdout and "broken.mjs:1: syntax" in done.stdout


def test_defects_in_python_are_found(tree: Repository) -> None:
    tree.write({"script.py": 'import os\nnumber: int = ""\n'})
    done = tree.run("lint")
    assert done.returncode == 1
    assert "script.py:1: F401" in done.stdout and "script.py:2: assignment" in done.stdout


def test_a_clone_in_another_folder_uses_the_cache(tree: Repository, parsed) -> None:
    tree.commit({"meson.build": PROJECT["meson.build"].replace(
        "'user.cpp'", "'user.cpp', cpp_args: '-DTREE=' + meson.project_source_root()")})
    assert parsed(tree, "user.cpp") == 1
    assert parsed(tree.clone(), "user.cpp") == 0


def test_the_cache_holds_until_something_that_clang_tidy_reads_changes(
        tree: Repository, parsed, tmp_path: pathlib.Path) -> None:
    system = tmp_path / "system/installed.h"
    system.parent.mkdir()
    system.write_text("\n")
    build = PROJECT["meson.build"].replace(
        "'user.cpp'", f"'user.cpp', cpp_args: ['-isystem{system.parent}', '-DONE']")
    tree.write({"meson.build": build, "types.h": "#include <installed.h>\n#include <stdint.h>\n"})
    assert parsed(tree, "user.cpp") == 1
    system.touch()
    assert parsed(tree, "user.cpp") == 0
    for file in (system, tmp_path / "bin" / CLANG_TIDY,
                 *(tree.root / name for name in ("user.cpp", "types.h", ".clang-tidy"))):
        file.write_text(file.read_text() + "\n")
        assert parsed(tree, "user.cpp") == 1, file
    tree.write({"meson.build": build.replace("-DONE", "-DTWO")})
    assert parsed(tree, "user.cpp") == 1


def test_a_file_that_changes_during_its_check_is_not_cached(
        tree: Repository, parsed, tmp_path: pathlib.Path) -> None:
    program = tmp_path / "bin" / CLANG_TIDY
    program.write_text(program.read_text().replace("exec", f'[ "$1" = --version ] || echo '
                                                           f'"{GOOD}" >{tree.root}/a.cpp\nexec'))
    for _ in range(2):
        tree.write({"a.cpp": NO_INCLUDE})
        assert parsed(tree, "a.cpp") == 1


def test_a_damaged_or_unwritable_cache_costs_only_time(
        tree: Repository, parsed, cache: pathlib.Path) -> None:
    assert parsed(tree, "a.cpp") == 1
    entry, = cache.iterdir()
    for damaged in (b"", entry.read_bytes()[:-1]):
        entry.write_bytes(damaged)
        assert parsed(tree, "a.cpp") == 1
    assert parsed(tree, "a.cpp", XDG_CACHE_HOME=str(entry)) == 1
    assert parsed(tree, "a.cpp") == 0


def test_the_cache_keeps_the_entries_that_were_used_last(
        tree: Repository, parsed, cache: pathlib.Path) -> None:
    assert parsed(tree, "a.cpp") == 1
    entry, = cache.iterdir()
    os.utime(entry, (0, 0))
    for number in range(PASSED_MAX):
        (cache / str(number)).touch()
    assert parsed(tree, "a.cpp") == 0
    assert entry.exists() and len(list(cache.iterdir())) == PASSED_MAX
