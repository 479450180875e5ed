# SPDX-License-Identifier: BSD-3-Clause
"""Copies the part of an installed Debian that some packages need to run.

Dependencies also name what installs a package, and what only an appliance needs. So the copy has
the named packages, and those with the libraries that their programs load. It has no file that no
package owns, and so nothing about the machine that made it.
"""
from __future__ import annotations

import fnmatch
import os
import pathlib
import re
import shutil
from collections.abc import Iterable, Sequence

from build_steps import Failed, run

STATUS = "var/lib/dpkg/status"
MERGED = ("bin", "lib", "lib64", "sbin")  # links into /usr


def merged(path: str) -> str:
    """The one name of a file, without the first slash."""
    path = path.lstrip("/")
    return f"usr/{path}" if path.split("/")[0] in MERGED else path


class InstalledSystem:
    def __init__(self, root: pathlib.Path, left_out: Sequence[str]) -> None:
        """`left_out` has patterns for files that are never copied."""
        self.root = root
        self.files: dict[str, list[str]] = {}
        unwanted = re.compile("|".join(map(fnmatch.translate, left_out)))
        for listing in (root / "var/lib/dpkg/info").glob("*.list"):
            paths = map(merged, listing.read_text().splitlines())
            self.files[listing.stem.partition(":")[0]] = [
                path for path in paths if self.is_file(path) and not unwanted.match(path)]
        self.owners = {path: name for name, paths in self.files.items() for path in paths}

    def is_file(self, path: str) -> bool:
        return (self.root / path).is_symlink() or (self.root / path).is_file()

    def is_program(self, path: str) -> bool:
        if (self.root / path).is_symlink():
            return False
        with open(self.root / path, "rb") as file:
            return file.read(4) == b"\x7fELF"

    def libraries_of(self, packages: Iterable[str]) -> set[str]:
        """The packages with the libraries that these load."""
        programs = [f"/{path}" for name in packages for path in self.files[name]
                    if self.is_program(path)]
        listed = run("chroot", self.root, "ldd", *programs) if programs else ""
        if missing := re.findall(r"(\S+) => not found", listed):
            raise Failed(f"no installed package has {missing[0]}")
        return {self.owners[merged(path)] for path in re.findall(r"=> (/\S+)", listed)}

    def needed_by(self, patterns: Sequence[str]) -> set[str]:
        needed: set[str] = set()
        fresh = {name for pattern in patterns for name in fnmatch.filter(self.files, pattern)}
        while fresh:
            needed |= fresh
            fresh = self.libraries_of(fresh) - needed
        return needed

    def copy(self, packages: set[str], target: pathlib.Path) -> None:
        for name in MERGED:
            (target / "usr" / name).mkdir(parents=True)
            (target / name).symlink_to(f"usr/{name}")
        for path in sorted(path for name in packages for path in self.files[name]):
            (target / path).parent.mkdir(parents=True, exist_ok=True)
            if not os.path.lexists(target / path):  # two packages may list one link
                shutil.copy(self.root / path, target / path, follow_symlinks=False)
        # Scanners for vulnerabilities read the names and versions there.
        records = [record for record in (self.root / STATUS).read_text().split("\n\n")
                   if record.partition("\n")[0].removeprefix("Package: ") in packages]
        (target / STATUS).parent.mkdir(parents=True, exist_ok=True)
        (target / STATUS).write_text("".join(f"{record}\n\n" for record in records))
