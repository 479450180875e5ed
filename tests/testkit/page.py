# SPDX-License-Identifier: BSD-3-Clause
"""The code blocks of a page, for tests that run them as they stand.

A line `<!-- example: NAME -->` before a fenced block names it, so tests depend on no heading."""
from __future__ import annotations

import pathlib
import re

MANUAL = pathlib.Path(__file__).resolve().parents[2] / "tools/docs"


def fenced_blocks(page: pathlib.Path) -> list[tuple[str, str, str]]:
    """The name, language and text of each block. Name and language may be empty."""
    return re.findall(r"^(?:<!-- example: (\S+) -->\n+)?```(\w*)\n((?:.*\n)*?)```$",
                      page.read_text(encoding="utf-8"), flags=re.M)


def code_blocks(page: pathlib.Path, example: str) -> list[str]:
    """The blocks with this name, in order."""
    blocks = [text for name, _, text in fenced_blocks(page) if name == example]
    if not blocks:
        raise LookupError(f"{page} has no example named {example}")
    return blocks
