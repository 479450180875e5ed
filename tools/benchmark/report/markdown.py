# SPDX-License-Identifier: BSD-3-Clause
"""Formats figures and tables, and replaces the generated blocks of a page."""
import re
import textwrap
from collections.abc import Iterable, Mapping, Sequence

from benchmark.report.results import ReportError

BLOCK = re.compile(r"^<!-- report: (\S+) -->\n(?:(?!<!-- report: ).*\n)*?<!-- /report -->$", re.M)


def number(value: float) -> str:
    """Three significant digits, but at most two decimals."""
    value = float(f"{value:.3g}") if value >= 1 else value
    return f"{value:,.{0 if value >= 100 else 1 if value >= 10 else 2}f}"


def factor(value: float | None) -> str:
    return "" if value is None else f"{value:.2f}×"


def counted(count: int, noun: str) -> str:
    return f"{count:,} {noun}{'' if count == 1 else 's'}"


def paragraph(text: str) -> str:
    return textwrap.fill(text, 124, break_long_words=False, break_on_hyphens=False)


def table(headings: Sequence[str], rows: Iterable[Sequence[str]],
          text_columns: Sequence[int] = (0,)) -> str:
    """Omits empty columns, and aligns figures to the right."""
    body = list(rows)
    if not body:
        return "Not measured in this run."
    kept = [column for column in range(len(headings)) if any(row[column] for row in body)]
    head, *lines = ("|" + "".join(f" {row[column]}".rstrip() + " |" for column in kept)
                    for row in (headings, *body))
    rule = "|" + "".join("---|" if column in text_columns else "---:|" for column in kept)
    return "\n".join((head, rule, *lines))


def replace_blocks(page: str, text: str, blocks: Mapping[str, str | None]) -> str:
    """The text must have exactly these blocks, so that none is overlooked. None keeps a block."""
    found, opened = BLOCK.findall(text), re.findall(r"<!-- report: (\S+)", text)
    for name in (*blocks, *opened):
        if name not in blocks:
            raise ReportError(f"{page}: unknown block <!-- report: {name} -->")
        if found.count(name) != 1 or opened.count(name) != 1:
            raise ReportError(f"{page} needs exactly one <!-- report: {name} -->, closed by "
                              "<!-- /report -->")
    return BLOCK.sub(lambda block: block[0] if blocks[block[1]] is None else
                     f"<!-- report: {block[1]} -->\n\n{blocks[block[1]]}\n\n<!-- /report -->", text)
