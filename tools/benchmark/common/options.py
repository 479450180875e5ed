# SPDX-License-Identifier: BSD-3-Clause
"""Command-line options that the benchmarks share."""
import argparse
import pathlib
from collections.abc import Callable, Collection
from typing import Any


def command_parser(command: str, description: str | None, *, has_json: bool = False,
                   **settings: Any) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog=f"tools/bench {command}", description=description,
        formatter_class=argparse.RawDescriptionHelpFormatter, **settings)
    parser.add_argument("--build", default="build-release", type=pathlib.Path,
                        help="build folder (%(default)s)")
    if has_json:
        parser.add_argument("--json", action="store_true", help="print the results as JSON")
    return parser


def names_of(kind: str, known: Collection[str]) -> Callable[[str], list[str]]:
    """An argparse type for a comma-separated list of known names. Duplicates are ignored."""
    def names(text: str) -> list[str]:
        given = list(dict.fromkeys(name.strip() for name in text.split(",")))
        if unknown := [name for name in given if name not in known]:
            raise argparse.ArgumentTypeError(f"no {kind} {unknown[0]!r}; the {kind}s are "
                                             f"{', '.join(known)}")
        return given
    return names
