# SPDX-License-Identifier: BSD-3-Clause
"""What all Python tests share: which of them are quick, and which need root. See README.md."""
import contextlib
import os
import pathlib
import sys

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tools"))
sys.path.append(str(ROOT / "tests/sim"))
from lab import timing  # noqa: E402
from lab.namespaces import NeedsRoot  # noqa: E402
from lab.users import is_only_user  # noqa: E402
from testing.turns import TURNS  # noqa: E402

BUILD = pathlib.Path(os.environ.get("POSTHASTE_BUILD", ROOT / "build-test"))
MARKERS = ("timed: judges real time, or needs every process to run without a pause",
           "slow: takes long, or needs a program that tools/test does not install or build",
           "virtual: its fixture lab is simulated, so that waits for timers take no time",
           "root: needs root for more than the namespaces of a laboratory",
           "real_root: needs what the root of a user namespace may not do")
SLOW_FIXTURES = {"earlier_build", "earlier_clients"}  # they compile an earlier release
SLOW_FOLDERS = {"appliance", "vm"}


def pytest_addoption(parser):
    parser.addoption("--quick", action="store_true", help="skip the timed and the slow tests")


def pytest_configure(config):
    # Child processes inherit it. Without it, the package would take the newest build folder's.
    library = os.environ.get("POSTHASTE_LIBRARY") or BUILD / "tools/client/c/libposthaste.so.1"
    os.environ["POSTHASTE_LIBRARY"] = os.path.abspath(library)
    for marker in MARKERS:
        config.addinivalue_line("markers", marker)


def pytest_itemcollected(item):
    if SLOW_FIXTURES & set(item.fixturenames) or item.path.parent.name in SLOW_FOLDERS:
        item.add_marker(pytest.mark.slow)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_protocol(item):
    with contextlib.ExitStack() as stack:
        # Each process of xdist has its temporary folder in one that all share.
        if (hasattr(item.config, "workerinput") and item.get_closest_marker("timed")
                and not item.config.getoption("quick")):
            stack.enter_context(TURNS.timed(pathlib.Path(item.config.option.basetemp).parent))
        yield


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    timing.limits_allowed = any(item.get_closest_marker(name) for name in ("timed", "slow"))
    if timing.limits_allowed and item.config.getoption("quick"):
        pytest.skip("they judge real time or take long (run: tools/test --rest)")
    if item.get_closest_marker("root") and os.geteuid() != 0:
        pytest.skip("they need root")
    if item.get_closest_marker("real_root") and is_only_user():
        pytest.skip("they need root outside a user namespace")


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    report = (yield).get_result()
    if call.excinfo is not None and call.excinfo.errisinstance(NeedsRoot):
        report.outcome = "skipped"
        report.longrepr = (str(item.path), item.location[1], f"Skipped: {call.excinfo.value}")


@pytest.fixture(name="build", scope="session")
def build_folder():
    return BUILD
