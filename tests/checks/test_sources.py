# SPDX-License-Identifier: BSD-3-Clause
"""The source checks work without Git and without optional linters."""
import shutil

from checks.scratch import TOOLS, Repository
from runner.report import ROOT
from testing.sources import NO_CHECKOUT, source_files


def test_an_archive_has_the_files_of_its_checkout_even_inside_another_one(tmp_path):
    Repository(tmp_path).write({".gitignore": "*\n"})
    tree = Repository(tmp_path / "tree")
    shutil.rmtree(tree.root / "tools")
    shutil.rmtree(tree.root / "tests")
    (tree.root / ".clang-tidy").unlink()
    kept = {".gitignore": (ROOT / ".gitignore").read_text(), "a/.gitignore": "/dist/\n/*.tgz\n",
            "a/b/dist/c": "", "a/build-x/ä b.h": ""}
    tree.write({**kept, "build-test/a": "", "a/dist/b": "", "a/b.tgz": "", "a/b/__pycache__/c": ""})
    assert source_files(tree.root) == sorted(kept)
    shutil.rmtree(tree.root / ".git")
    assert source_files(tree.root) == sorted(kept)


def test_lint_checks_what_it_can_and_names_the_rest(tmp_path):
    tree = Repository(tmp_path)
    shutil.rmtree(tree.root / ".git")
    tree.write({".gitignore": "\n".join(f"/{name.split('/')[0]}" for name in TOOLS),
                "a.bash": "true\n", "a.js": "\n"})
    done = tree.run("lint", PATH=str(tmp_path))
    assert done.returncode == 0, done.stdout + done.stderr
    assert f"skipped: clang-tidy on the changed files: {NO_CHECKOUT}" in done.stdout
    assert "skipped: shellcheck: " in done.stdout and "skipped: eslint: Node.js" in done.stdout
