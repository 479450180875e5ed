# SPDX-License-Identifier: BSD-3-Clause
"""The laboratory and the virtual router for the tests of this folder. See tests/README.md."""
from __future__ import annotations

import os
import pathlib
import shutil
import signal
from collections.abc import Iterator

import pytest

from lab.laboratory import Laboratory
from lab.namespaces import why_no_namespaces
from vm.cards import CARDS
from vm.kernel import NoKernel
from vm.virtual_router import VirtualRouter

ROOT = pathlib.Path(__file__).resolve().parents[2]


def pytest_configure() -> None:
    # Whoever ends the run gets the machine taken down all the same.
    signal.signal(signal.SIGTERM, signal.default_int_handler)


def missing() -> str:
    """Why no virtual machine can have a network here; nothing where it can."""
    if why := why_no_namespaces():
        return why
    for name in ("qemu-system-x86_64", "cpio", "busybox"):
        if not shutil.which(name):
            return f"{name} is not installed; tools/bootstrap --rest installs it"
    try:
        os.close(os.open("/dev/net/tun", os.O_RDWR))
    except OSError as error:
        return f"emulated cards need tap interfaces: /dev/net/tun: {error.strerror}"
    return ""


@pytest.fixture(name="lab", scope="session")
def laboratory() -> Iterator[Laboratory]:
    why = missing()
    if why:
        pytest.skip(why)
    with Laboratory(os.environ.get("POSTHASTE_BUILD", ROOT / "build-test")) as made:
        yield made


@pytest.fixture(name="router", scope="module")
def virtual_router(lab: Laboratory, request: pytest.FixtureRequest) -> Iterator[VirtualRouter]:
    """A router with all cards. At the end its accounts must be settled and its status 0. It ends
    with its test module, since even an idle emulated router uses most of a CPU."""
    hosts = lab.namespace("hosts")
    ports = [(f"port {card.name}", {"device": card.device, "role": "edge", "queues": card.queues,
                                    "addresses": card.prefixes(1)}) for card in CARDS]
    try:
        router = VirtualRouter(lab, "cards", [("dataplane", {"workers": 2}), *ports], hosts, CARDS)
    except NoKernel as error:
        pytest.skip(str(error))
    router.launch()
    for card in CARDS:
        hosts.address(card.name, *card.prefixes(2))
        hosts.set_up(card.name)
    router.await_ready()
    yield router
    if request.session.exitstatus == pytest.ExitCode.INTERRUPTED:
        return
    wrong = router.settle()
    assert router.stop() == 0
    assert not wrong, "\n".join(wrong)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Function) -> Iterator[None]:
    """Shows the console with each test that failed."""
    outcome = yield
    report = outcome.get_result()  # type: ignore[attr-defined]
    router = item.funcargs.get("router")
    if report.failed and isinstance(router, VirtualRouter):
        report.sections.append(("console of the virtual machine", router.log_text()))
