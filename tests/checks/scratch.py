# SPDX-License-Identifier: BSD-3-Clause
"""A small git repository in which a test plants defects."""
from __future__ import annotations

import os
import pathlib
import shutil
import subprocess
import sys

from runner.report import ROOT

TOOLS = ("tools/lint.py", "tools/tidy.py", "tools/testing", "tests/runner", ".clang-tidy")


class Repository:
    """The tools are copied into it but not committed, so they do not check themselves."""

    def __init__(self, root: pathlib.Path) -> None:
        self.root = root
        (root / "tools").mkdir(parents=True, exist_ok=True)
        self.git("init", "--quiet")
        (root / ".git/info").mkdir(exist_ok=True)
        (root / ".git/info/exclude").write_text("\n".join([*TOOLS, "/build*"]))
        for name in TOOLS:
            (shutil.copytree if (ROOT / name).is_dir() else shutil.copy)(ROOT / name, root / name)

    def git(self, *words: str) -> str:
        return subprocess.run(
            ["git", "-c", "user.name=test", "-c", "user.email=test@example.invalid",
             "-c", "commit.gpgsign=false", *words],
            cwd=self.root, check=True, capture_output=True, text=True).stdout.strip()

    def write(self, files: dict[str, str]) -> None:
        for name, text in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)

    def commit(self, files: dict[str, str]) -> str:
        self.write(files)
        self.git("add", "--all")
        self.git("commit", "--quiet", "--message", "Change")
        return self.git("rev-parse", "HEAD")

    def clone(self, *options: str) -> Repository:
        folder = self.root.with_name("clone")
        self.git("clone", "--quiet", *options, self.root.as_uri(), str(folder))
        return Repository(folder)

    def run(self, tool: str, *words: str, **env: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([sys.executable, f"tools/{tool}.py", *words], cwd=self.root,
                              env={**os.environ, **env}, capture_output=True, text=True,
                              check=False)
