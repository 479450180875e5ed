# SPDX-License-Identifier: BSD-3-Clause
"""Copies the manual into a folder, with the example files and all that its links lead to. The copy
has the layout of the repository, so that relative links work."""
from __future__ import annotations

import argparse
import pathlib
import re
import shutil
from collections.abc import Iterable

from build_steps import ROOT

MANUAL = ROOT / "tools/docs"
LINK = re.compile(r"\]\((?!\w+:)([^)#\s]+)")


def reachable(first: Iterable[pathlib.Path]) -> set[pathlib.Path]:
    """A link to a folder leads to its README, or else to its files, without those of subfolders."""
    found: set[pathlib.Path] = set()
    pending = list(first)
    while pending:
        path = pending.pop().resolve()
        if path.is_dir():
            pending += [*path.glob("README.md")] or filter(pathlib.Path.is_file, path.glob("[!.]*"))
        elif path.is_file() and path not in found:
            found.add(path)
            if path.suffix == ".md":
                pending += (path.parent / name for name in LINK.findall(path.read_text("utf-8")))
    return found


def copy_manual(folder: pathlib.Path) -> None:
    also_at_top = [MANUAL / "release-notes.md", *ROOT.glob("configs/*.ini"),
                   *ROOT.glob("configs/*.rules")]
    for file in reachable([MANUAL, *also_at_top]):
        copy = folder / file.relative_to(ROOT)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(file, copy)
    for file in also_at_top:
        (folder / file.name).symlink_to(file.relative_to(ROOT))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=pathlib.Path)
    copy_manual(parser.parse_args().folder)
