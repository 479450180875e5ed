# SPDX-License-Identifier: BSD-3-Clause
"""Lists of routers, by the rules of c/frames/router_text.h, and the TLS files of gates."""
from __future__ import annotations

import os
import re
import urllib.parse
from collections.abc import Sequence

from .identity import FilePath

ENDPOINT = r"(\[[^\]@/?#&;=, ]*\]|[^:@/?#&;=, ]*)(:\d+)?"
NEXT_ROUTER = rf"(?i)wss?://|(\d+(\.\d+){{3}}|(?=[^, ]*:){ENDPOINT})([, ]|$)"
REST_OF_LOGIN = r"((?!://)[^@])*@"
SEPARATOR = ", "  # either character alone may also be part of a query string or a password


def split_routers(routers: Sequence[str]) -> list[str]:
    items: list[str] = []
    for text in re.sub(r"\s", " ", SEPARATOR.join(routers)).split(SEPARATOR):
        for word in re.finditer("[, ]*([^, ]+)", text):
            last, rest = items[-1] if word.start() else "", text[word.start(1):]
            is_in_query = "?" in last and "#" not in last and not re.match(NEXT_ROUTER, rest)
            if is_in_query or (last and re.match(REST_OF_LOGIN, rest)):
                items[-1] += word[0]
            else:
                items.append(word[1])
    return items


def label_of(address: str) -> str:
    """For messages: without login, query and fragment."""
    scheme, login, rest = re.findall(r"(?s)^([^:@/?#&;=, ]{0,16}://)?([^/?#]*@)?(.*)", address)[0]
    is_unclear = (scheme and not re.match(rf"{ENDPOINT}([/?#]|$)", rest)) or \
        ("@" in rest and (login or not scheme))
    return f"{scheme}{'...' if is_unclear else re.split('[?#&;=]', rest)[0]}"


def with_files(routers: Sequence[str], **files: FilePath | None) -> list[str]:
    """Adds the files to each wss://. Those that an address names itself come last, and so count."""
    # The program may change its folder before the agent connects again.
    named = "&".join(f"{name}={urllib.parse.quote(os.fsencode(os.path.abspath(file)))}"
                     for name, file in files.items() if file is not None)
    each = split_routers(routers)
    if not named:
        return each
    if not any(item.lower().startswith("wss://") for item in each):
        raise ValueError("certificates are for a gate; write its address as wss://HOST:PORT")
    return ["{}#{named}&{}".format(*item.partition("#")[::2], named=named)
            if item.lower().startswith("wss://") else item for item in each]
