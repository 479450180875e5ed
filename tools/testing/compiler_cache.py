#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Runs ninja so that ccache shares object files between build directories and between clones.

usage: compiler_cache.py BUILD_DIRECTORY [NINJA_ARGUMENT...]
"""
from __future__ import annotations

import os
import pathlib
import re
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tools"))
from testing.jobs import COMPILER_ENVIRONMENT  # noqa: E402

SETTINGS = {
    "CCACHE_BASEDIR": str(ROOT),
    "CCACHE_NOHASHDIR": "1",
    "CCACHE_DEPEND": "1",
    # It changes no object file. ccache replays the warnings, and the test runner checks them.
    "CCACHE_IGNOREOPTIONS": "-Werror",
    # Required for precompiled headers. No source uses __DATE__ or __TIME__.
    "CCACHE_SLOPPINESS": "time_macros",
    # A precompiled header is not reproducible, so ccache hashes the .sum file next to it.
    "CCACHE_PCH_EXTSUM": "1",
}
# ccache shares nothing between locales, and the test runner looks for English messages.
LOCALE_VARIABLES = ("LANG", "LC_ALL", "LC_CTYPE", "LC_MESSAGES")


def make_unity_files_relative(build: pathlib.Path) -> None:
    """Meson writes absolute paths into them, which differ between build directories."""
    for unit in build.glob("**/*.p/*-unity*.c*"):
        text = unit.read_text(encoding="utf-8") if unit.suffix in (".c", ".cpp") else ""
        if sources := re.findall(r"^#include ?<(/.+)>$", text, flags=re.M):
            unit.write_text("".join(f'#include "{os.path.relpath(source, unit.parent)}"\n'
                                    for source in sources), encoding="utf-8")


def main(build: str, *arguments: str) -> int:
    os.environ.update(SETTINGS | COMPILER_ENVIRONMENT, **dict.fromkeys(LOCALE_VARIABLES, "C.UTF-8"))
    if shutil.which("ccache"):
        # If a meson.build has changed, Meson must rewrite the unity files first.
        update = subprocess.run(["ninja", "-C", build, "build.ninja"], stdout=subprocess.PIPE,
                                check=False)
        if update.returncode != 0:
            sys.stdout.buffer.write(update.stdout)
            return update.returncode
        make_unity_files_relative(pathlib.Path(build).resolve())
    os.execvp("ninja", ["ninja", "-C", build, *arguments])


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if sys.argv[1:] and os.path.isdir(sys.argv[1]) else __doc__)
