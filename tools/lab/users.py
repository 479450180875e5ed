# SPDX-License-Identifier: BSD-3-Clause
"""How a laboratory that runs as root starts programs as a plain user."""
import os
import pathlib
from typing import Any

NOBODY = 65534
# Options of subprocess.run().
PLAIN_USER: dict[str, Any] = (
    {"user": NOBODY, "group": NOBODY, "extra_groups": []} if os.geteuid() == 0 else {})


def is_only_user() -> bool:
    """True in a user namespace that has no other user to become."""
    return pathlib.Path("/proc/self/uid_map").read_text().split()[2::3] == ["1"]


def as_plain_user() -> list[str]:
    """The prefix of a command that takes root's privileges from it."""
    if os.geteuid() != 0:
        return []
    if is_only_user():
        return ["unshare", "--user"]
    return ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]
