# SPDX-License-Identifier: BSD-3-Clause
"""How a laboratory that runs as root starts programs as a plain user."""
import os
import pathlib
from typing import Any

from lab.namespaces import NeedsRoot, failure_of

NOBODY = 65534
AS_NOBODY = ("setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups")
# Options of subprocess.run().
PLAIN_USER: dict[str, Any] = (
    {"user": NOBODY, "group": NOBODY, "extra_groups": []} if os.geteuid() == 0 else {})


def is_restricted_root() -> bool:
    """True for the root of a user namespace, and for one that cannot become another user."""
    ids = pathlib.Path("/proc/self/uid_map")  # a kernel without user namespaces has none
    is_nested = ids.exists() and ids.read_text().split() != ["0", "0", "4294967295"]
    return os.geteuid() == 0 and (is_nested or bool(failure_of(*AS_NOBODY, "true")))


def as_plain_user() -> list[str]:
    """The prefix of a command that takes root's privileges from it."""
    if os.geteuid() != 0:
        return []
    for prefix in (AS_NOBODY, ("unshare", "--user")):
        if not failure_of(*prefix, "true"):
            return list(prefix)
    raise NeedsRoot("this root cannot become another user")
