# SPDX-License-Identifier: BSD-3-Clause
"""Lists the source files of a Git checkout or of an unpacked archive."""
from __future__ import annotations

import fnmatch
import os
import pathlib
import shutil
import subprocess
from collections.abc import Iterator, Sequence

NO_CHECKOUT = "the sources are not a Git checkout that this user can read"


def is_checkout(root: pathlib.Path) -> bool:
    """False for an archive inside another repository, and if Git distrusts the folder's owner."""
    return bool((root / ".git").exists() and shutil.which("git")) and subprocess.run(
        ["git", "rev-parse"], cwd=root, capture_output=True, check=False).returncode == 0


def source_files(root: pathlib.Path) -> list[str]:
    """The relative paths of all files that are not ignored, committed or not."""
    if is_checkout(root):
        names = os.fsdecode(subprocess.check_output(
            ["git", "ls-files", "--cached", "--others", "--exclude-standard", "-z"],
            cwd=root)).split("\0")
    else:
        names = [str(path.relative_to(root)) for path in unignored_files(root, [".git"])]
    return sorted(name for name in names if (root / name).is_file())


def unignored_files(folder: pathlib.Path, inherited: Sequence[str]) -> Iterator[pathlib.Path]:
    """Understands the forms that our .gitignore files use: NAME and /NAME, with wildcards."""
    rules = folder / ".gitignore"
    patterns = [*inherited, *(rules.read_text("utf-8").splitlines() if rules.is_file() else ())]
    for path in folder.iterdir():
        if any(fnmatch.fnmatchcase(path.name, pattern.strip("/")) for pattern in patterns):
            continue
        if path.is_dir() and not path.is_symlink():
            yield from unignored_files(path, [it for it in patterns if not it.startswith("/")])
        else:
            yield path
