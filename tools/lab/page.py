# SPDX-License-Identifier: BSD-3-Clause
"""The code blocks of a page, for tests that run them as they stand."""
from __future__ import annotations

import pathlib
import re
import textwrap


def code_blocks(page: pathlib.Path, heading: str) -> list[str]:
    """The indented blocks of one section."""
    section = page.read_text(encoding="utf-8").split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return [textwrap.dedent(block) for block in re.findall(r"(?:^ {4}.*\n)+", section, flags=re.M)]
