# SPDX-License-Identifier: BSD-3-Clause
"""The code blocks of a page, for tests that run them as they stand."""
from __future__ import annotations

import pathlib
import re
import textwrap

MANUAL = pathlib.Path(__file__).resolve().parents[1] / "docs"


def sections(page: pathlib.Path) -> dict[str, str]:
    """The text below the title, and below each heading of the second level."""
    _, *parts = re.split(r"^##? (.*)\n", page.read_text(encoding="utf-8"), flags=re.M)
    return dict(zip(parts[::2], parts[1::2]))


def code_blocks(page: pathlib.Path, heading: str) -> list[str]:
    """The indented blocks of one section. As in Markdown, a block may have empty lines."""
    blocks = re.findall(r"^ {4}.*\n(?:\n* {4}.*\n)*", sections(page)[heading], flags=re.M)
    return [textwrap.dedent(block) for block in blocks]
