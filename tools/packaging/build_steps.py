# SPDX-License-Identifier: BSD-3-Clause
"""Runs the programs that make packages and images. Their output is shown only if they fail."""
from __future__ import annotations

import contextlib
import pathlib
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
HERE = ROOT / "tools/packaging"
TAIL_LINES = 30


class Failed(Exception):
    """The text says what failed, and why."""


def run(*command: object, **options: Any) -> str:
    """The standard output of a command that must succeed."""
    options.setdefault("input", "")
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True,
                          errors="replace", check=False, **options)
    if done.returncode != 0:
        said = [*done.stdout.splitlines()[-TAIL_LINES:], *done.stderr.splitlines()[-TAIL_LINES:]]
        raise Failed("\n  ".join([f"{command[0]} exited with status {done.returncode}:", *said]))
    return str(done.stdout)


@contextlib.contextmanager
def step(what: str) -> Iterator[None]:
    print(f"{what} ...", flush=True)
    began = time.monotonic()
    yield
    print(f"{what}: done in {time.monotonic() - began:.0f} s", flush=True)


def exit_status(name: str, main: Callable[[], None]) -> int:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        main()
    except (Failed, OSError) as error:
        print(f"{name}: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0
