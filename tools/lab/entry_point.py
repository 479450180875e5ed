# SPDX-License-Identifier: BSD-3-Clause
"""Ends a command that users run with a message and a status, never with a traceback."""
from __future__ import annotations

import contextlib
import os
import pathlib
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Callable
from typing import NoReturn

from lab import clock

ENTER = str(pathlib.Path(__file__).resolve().parents[2] / "tests/runner/environments/enter")


def leave_faketime() -> None:
    """The router hangs with libfaketime, so this restarts the command with the date shim."""
    if "libfaketime" in os.environ.get("LD_PRELOAD", ""):
        del os.environ["LD_PRELOAD"]
        offset = int(clock.unix_time()) - int(subprocess.check_output(["date", "+%s"]))
        os.execv(ENTER, [ENTER, "ahead", str(offset), *sys.orig_argv])


def run_command(name: str, main: Callable[[], int]) -> NoReturn:
    try:
        leave_faketime()
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
    except Exception as error:
        print(f"{name}: failed: {str(error).strip() or type(error).__name__}", file=sys.stderr)
        with contextlib.suppress(OSError), tempfile.NamedTemporaryFile(
                "w", prefix="posthaste-error-", suffix=".txt", errors="replace",
                delete=False) as details:
            os.chmod(details.name, 0o644)  # the command may run under sudo
            traceback.print_exc(file=details)
            print(f"{name}: details are in {details.name}", file=sys.stderr)
        sys.exit(1)
