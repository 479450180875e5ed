# SPDX-License-Identifier: BSD-3-Clause
"""Which files tools/lint.py gives to clang-tidy, and how its record moves."""
import os
import pathlib
import shutil
import subprocess
import sys

import pytest

from checks.scratch import Repository
from lint import CHANGED_MAX, ESLINT, PASSED_MAX, RECORD, ROOT
from testing import npm

GOOD = "int one(void) { return 1; }\n"
NO_INCLUDE = "uint8_t one(void) { return 1; }\n"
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
    log, program = tmp_path / "parsed", tmp_path / "bin/clang-tidy"
    program.parent.mkdir()
    program.write_text(f'#!/bin/sh\necho "$1" >>{log}\nexec {shutil.which("clang-tidy")} "$@"\n')
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{program.parent}:{os.environ['PATH']}")

    def parsed(tree: Repository, *words: str, **env: str) -> int:
        log.write_text("")
        done = tree.run("lint", *words, **env)
        assert done.returncode == 0, done.stdout + done.stderr
        return log.read_text().count("--quiet")
    return parsed


def move_record(tree: Repository) -> str:
    """Moves it by hand, without a check; returns the commit that it names."""
    head = tree.git("rev-parse", "HEAD")
    tree.commit({RECORD: head + "\n"})
    return head


def verified_since(tree: Repository) -> list[str]:
    """The lines about skipped changes, and the commit from which --verify-record checks."""
    code = "import lint; print(lint.base_before_last_move())"
    return subprocess.check_output([sys.executable, "-c", code], cwd=tree.root / "tools",
                                   text=True).splitlines()


@pytest.fixture(name="tree")
def recorded_project(tmp_path: pathlib.Path) -> Repository:
    tree = Repository(tmp_path / "tree")
    tree.commit({RECORD: tree.commit(PROJECT) + "\n"})
    return tree


@pytest.mark.slow
def test_a_fresh_clone_finds_defects_in_c_and_cpp_behind_later_changes(tree: Repository) -> None:
    tree.commit({"a.cpp": NO_INCLUDE, "b.c": NO_INCLUDE})
    tree.commit({f"later{number}.cpp": GOOD for number in range(13)})
    done = tree.clone().run("lint")
    assert done.returncode == 1
    assert "a.cpp:1: clang-diagnostic-error" in done.stdout
    assert "b.c:1: clang-diagnostic-error" in done.stdout


@pytest.mark.slow
def test_an_unchanged_file_must_compile_when_its_header_loses_an_include(tree: Repository) -> None:
    tree.commit({"types.h": "\n"})
    assert "user.cpp:2: clang-diagnostic-error" in tree.run("lint").stdout
    assert "skipped: clang-tidy on 1 unchanged" in tree.run("lint", "--includers=0").stdout


@pytest.mark.slow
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


@pytest.mark.slow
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


@pytest.mark.slow
def test_a_clang_tidy_that_fails_without_findings_does_not_pass(tree: Repository) -> None:
    tree.write({"build-bin/clang-tidy": "#!/bin/sh\necho broken >&2\nexit 1\n",
                "a.cpp": "\n" + GOOD})
    (tree.root / "build-bin/clang-tidy").chmod(0o755)
    done = tree.run("lint", PATH=f"{tree.root}/build-bin:{os.environ['PATH']}")
    assert done.returncode == 2 and "broken" in done.stdout


@pytest.mark.slow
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


@pytest.mark.slow
def test_defects_in_python_are_found(tree: Repository) -> None:
    tree.write({"script.py": 'import os\nnumber: int = ""\n'})
    done = tree.run("lint")
    assert done.returncode == 1
    assert "script.py:1: F401" in done.stdout and "script.py:2: assignment" in done.stdout


@pytest.mark.skipif(not shutil.which("clang-tidy"), reason="clang-tidy is not installed")
def test_a_defect_behind_a_record_that_was_moved_by_hand_is_found(tree: Repository) -> None:
    tree.commit({"a.cpp": NO_INCLUDE, "types.h": "\n"})
    move_record(tree)
    assert tree.run("lint").returncode == 0
    assert not (tree.root / "build-dev").exists()
    done = tree.run("lint", "--verify-record")
    assert done.returncode == 1
    assert "a.cpp:1: clang-diagnostic-error" in done.stdout
    assert "user.cpp:2: clang-diagnostic-error" in done.stdout


def test_the_last_move_counts_also_before_it_is_committed(tree: Repository) -> None:
    tree.commit({"a.cpp": "\n" + GOOD})
    before = move_record(tree)
    tree.write({RECORD: tree.commit({"b.c": "\n" + GOOD})})
    assert verified_since(tree) == [before]
    tree.commit({})
    assert verified_since(tree) == [before]


def test_moves_over_no_cpp_file_do_not_hide_the_move_before(tree: Repository) -> None:
    before = (tree.root / RECORD).read_text().strip()
    tree.commit({"a.cpp": NO_INCLUDE})
    move_record(tree)
    tree.git("rm", "b.c")
    tree.commit({"page.md": "\n"})
    move_record(tree)
    for name in ("0" * 40, "garbled", "HEAD"):
        tree.commit({RECORD: name})
    assert verified_since(tree) == [before]
    move_record(tree)
    tree.commit({"later.cpp": GOOD})
    assert verified_since(tree) == [before]


def test_a_merge_moves_the_record_once(tree: Repository) -> None:
    before = (tree.root / RECORD).read_text().strip()
    tree.git("switch", "--create", "topic")
    for name in ("a.cpp", "b.c"):
        tree.commit({name: "\n" + GOOD})
        move_record(tree)
    tree.git("switch", "-")
    tree.git("merge", "--no-ff", "--no-edit", "topic")
    assert verified_since(tree) == [before]


def test_an_earlier_record_that_the_history_lacks_has_a_stand_in(tree: Repository) -> None:
    stand_in = tree.git("rev-parse", "HEAD")
    tree.commit({RECORD: "0" * 40, "a.cpp": NO_INCLUDE})
    move_record(tree)
    skipped, base = verified_since(tree)
    assert base == stand_in and skipped.startswith("skipped: ")


def test_a_shallow_clone_verifies_from_its_oldest_commit(tree: Repository) -> None:
    move_record(tree)
    oldest = tree.commit({"page.md": "\n"})
    tree.commit({"a.cpp": NO_INCLUDE})
    skipped, base = verified_since(tree.clone("--depth=2"))
    assert base == oldest
    assert skipped.startswith(f"skipped: clang-tidy on the changes up to {oldest[:8]}")


@pytest.mark.slow
def test_the_first_record_covers_all_files(tmp_path: pathlib.Path) -> None:
    tree = Repository(tmp_path / "tree")
    tree.write({RECORD: tree.commit({**PROJECT, "b.c": NO_INCLUDE})})
    for state in ("not committed", "committed"):
        done = tree.run("lint", "--verify-record")
        assert done.returncode == 1 and "4 C and C++ files under the first record" in done.stdout
        assert "b.c:1: clang-diagnostic-error" in done.stdout
        tree.commit({"page.md": state})


@pytest.mark.slow
def test_a_clone_in_another_folder_uses_the_cache(tree: Repository, parsed) -> None:
    tree.commit({"meson.build": PROJECT["meson.build"].replace(
        "'user.cpp'", "'user.cpp', cpp_args: '-DTREE=' + meson.project_source_root()")})
    assert parsed(tree, "user.cpp") == 1
    assert parsed(tree.clone(), "user.cpp") == 0


@pytest.mark.slow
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
    for file in (system, tmp_path / "bin/clang-tidy",
                 *(tree.root / name for name in ("user.cpp", "types.h", ".clang-tidy"))):
        file.write_text(file.read_text() + "\n")
        assert parsed(tree, "user.cpp") == 1, file
    tree.write({"meson.build": build.replace("-DONE", "-DTWO")})
    assert parsed(tree, "user.cpp") == 1


@pytest.mark.slow
def test_a_file_that_changes_during_its_check_is_not_cached(
        tree: Repository, parsed, tmp_path: pathlib.Path) -> None:
    program = tmp_path / "bin/clang-tidy"
    program.write_text(program.read_text().replace("exec", f'[ "$1" = --version ] || echo '
                                                           f'"{GOOD}" >{tree.root}/a.cpp\nexec'))
    for _ in range(2):
        tree.write({"a.cpp": NO_INCLUDE})
        assert parsed(tree, "a.cpp") == 1


@pytest.mark.slow
def test_a_damaged_or_unwritable_cache_costs_only_time(
        tree: Repository, parsed, cache: pathlib.Path) -> None:
    assert parsed(tree, "a.cpp") == 1
    entry, = cache.iterdir()
    for damaged in (b"", entry.read_bytes()[:-1]):
        entry.write_bytes(damaged)
        assert parsed(tree, "a.cpp") == 1
    assert parsed(tree, "a.cpp", XDG_CACHE_HOME=str(entry)) == 1
    assert parsed(tree, "a.cpp") == 0


@pytest.mark.slow
def test_the_cache_keeps_the_entries_that_were_used_last(
        tree: Repository, parsed, cache: pathlib.Path) -> None:
    assert parsed(tree, "a.cpp") == 1
    entry, = cache.iterdir()
    os.utime(entry, (0, 0))
    for number in range(PASSED_MAX):
        (cache / str(number)).touch()
    assert parsed(tree, "a.cpp") == 0
    assert entry.exists() and len(list(cache.iterdir())) == PASSED_MAX
