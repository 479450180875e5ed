# SPDX-License-Identifier: BSD-3-Clause
"""The files of TLS. The C library takes them as a part of a gate's address."""
from __future__ import annotations

import os
import urllib.parse
from collections.abc import Sequence

from .identity import FilePath


def with_files(routers: Sequence[str], **files: FilePath | None) -> list[str]:
    """Adds the files to each wss://. Those that an address names itself come last, and so count."""
    # The program may change its folder before the agent connects again.
    named = "&".join(f"{name}={urllib.parse.quote(os.fsencode(os.path.abspath(file)))}"
                     for name, file in files.items() if file is not None)
    if not named:
        return [*routers]
    each = [item for router in routers for item in router.replace(",", " ").split()]
    if not any(item.lower().startswith("wss://") for item in each):
        raise ValueError("certificates are for a gate; write its address as wss://HOST:PORT")
    return ["{}#{named}&{}".format(*item.partition("#")[::2], named=named)
            if item.lower().startswith("wss://") else item for item in each]
