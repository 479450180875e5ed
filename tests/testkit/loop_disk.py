# SPDX-License-Identifier: BSD-3-Clause
"""A small disk of its own, which can be full or hang."""
import contextlib
import pathlib
from collections.abc import Iterator

import pytest

from lab.namespaces import run


def fill(path: pathlib.Path) -> None:
    """Takes all that is left of the disk."""
    with open(path, "ab", buffering=0) as file:
        try:
            while file.write(bytes(4096)):
                pass
        except OSError:
            pass


class LoopDisk:
    """An ext4 file system in a file, mounted at `folder`. Skips the test where that is not
    possible, as in some containers."""

    def __init__(self, image: pathlib.Path, folder: pathlib.Path) -> None:
        self.folder = folder
        folder.mkdir()
        run("truncate", "-s", "16M", image)
        run("mkfs.ext4", "-q", "-m", "0", image)
        if run("mount", "-o", "loop", image, folder, check=False).returncode != 0:
            pytest.skip("no loop device")
        self.frozen = False

    @contextlib.contextmanager
    def full(self) -> Iterator[None]:
        filler = self.folder / "filler"
        fill(filler)
        try:
            yield
        finally:
            filler.unlink()

    @contextlib.contextmanager
    def hanging(self) -> Iterator[None]:
        """Whoever writes waits until the end of the context."""
        run("fsfreeze", "-f", self.folder)
        try:
            yield
        finally:
            run("fsfreeze", "-u", self.folder)

    def close(self) -> None:
        run("umount", self.folder)
