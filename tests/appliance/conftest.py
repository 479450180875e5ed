# SPDX-License-Identifier: BSD-3-Clause
"""The packages that the tests of this folder install. See tests/README.md."""
from __future__ import annotations

import os
import pathlib
import signal
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from lab.laboratory import Laboratory
from lab.namespaces import run

ROOT = pathlib.Path(__file__).resolve().parents[2]
MEASURED: list[str] = []


def pytest_configure() -> None:
    # An interrupted run takes its machines down, too.
    signal.signal(signal.SIGTERM, signal.default_int_handler)


def pytest_terminal_summary(terminalreporter: Any) -> None:
    for line in MEASURED:
        terminalreporter.write_line(line)


@pytest.fixture(name="measured", scope="session")
def measurements() -> Callable[[str, float], None]:
    """Notes a time for the end of the output. Times depend on the machine and fail no test."""
    return lambda what, seconds: MEASURED.append(
        f"measured: {what}: {seconds:.2f} s (load {os.getloadavg()[0]:.1f})")


@pytest.fixture(name="lab", scope="session")
def laboratory() -> Iterator[Laboratory]:
    with Laboratory(os.environ.get("POSTHASTE_BUILD", ROOT / "build-test")) as made:
        yield made


@pytest.fixture(name="packages", scope="session")
def package_folder(lab: Laboratory) -> pathlib.Path:
    run(ROOT / "tools/package", "--build", lab.build, "--output", lab.folder / "packages")
    return lab.folder / "packages"
