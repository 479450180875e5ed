# SPDX-License-Identifier: BSD-3-Clause
"""What the chroot of tools/test gets from the working tree, and what comes back from it."""
import os
import pathlib
import subprocess
import sys

import pytest

from checks.scratch import Repository
from runner import chroot
from runner.report import Cases, Failure, Report, Skip, counts


def test_the_copy_follows_the_working_tree_and_keeps_its_builds(tmp_path: pathlib.Path) -> None:
    tree, copy = Repository(tmp_path / "tree"), tmp_path / "copy"
    tree.commit({".gitignore": "/build/\n", "same": "1", "changed": "1", "removed": "1"})
    tree.write({"build/of_the_machine": "", "draft": ""})
    chroot.copy_sources(tree.root, copy)
    (copy / "build").mkdir()
    (copy / "build/program").touch()
    for path in (copy / "same", copy / "changed"):
        os.utime(path, (1, 1))

    for name in ("removed", "draft"):
        (tree.root / name).unlink()
    head = tree.commit({"folder/committed": "2"})
    tree.write({"changed": "2", "untracked": "2"})
    (tree.root / "untracked").chmod(0o755)
    chroot.copy_sources(tree.root, copy)

    def git(*words: str) -> str:
        return subprocess.check_output(["git", *words], cwd=copy, text=True)
    assert git("rev-parse", "HEAD").strip() == head
    assert git("status", "--short", "--ignored") == " M changed\n?? untracked\n!! build/\n"
    assert [path.name for path in (copy / "build").iterdir()] == ["program"]
    assert (copy / "same").stat().st_mtime == 1 < (copy / "changed").stat().st_mtime
    assert os.access(copy / "untracked", os.X_OK)


@pytest.mark.parametrize("name, text", [("letter", "dear"),
                                        (chroot.MARK, chroot.mark_of("debian12"))])
def test_a_folder_with_other_things_is_left_alone(tmp_path: pathlib.Path, name: str,
                                                  text: str) -> None:
    (tmp_path / name).parent.mkdir(exist_ok=True)
    (tmp_path / name).write_text(text)
    before = sorted(tmp_path.rglob("*"))
    done = subprocess.run([sys.executable, chroot.__file__, "debian13", tmp_path, "true"],
                          capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "is neither empty nor a chroot" in done.stderr
    assert sorted(tmp_path.rglob("*")) == before


def test_the_cases_of_the_run_inside_are_counted_outside(tmp_path: pathlib.Path) -> None:
    file = tmp_path / "counts.json"
    file.write_text("of the run before")
    read = counts(file)
    assert read() == Cases(failed=1)
    inside = Report()
    failures = (Failure("a", "wrong", "run a"),)
    inside.count("one", Cases(3, 1, failures=failures, excuses=("c: a stall",)))
    inside.count("two", Cases(4, skipped=(Skip("b", "no card"),)))
    inside.write_counts(file)
    assert inside.end() == 1
    assert read() == Cases(7, 1, (Skip("b", "no card"),), failures, ("c: a stall",))
