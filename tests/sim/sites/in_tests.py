# SPDX-License-Identifier: BSD-3-Clause
"""Runs an end-to-end test in virtual time, with the words that it has for real processes."""
from __future__ import annotations

import contextlib
import pathlib
import types
import uuid
from collections.abc import Iterator
from unittest import mock

import pytest

from lab import timing
from lab.laboratory import client

from .laboratory import CARD_TICK, VirtualLaboratory
from .outside_sockets import VirtualSocket

# Gives a test a simulated case for every merge, and a timed case for what the simulator cannot
# show, such as CPU time and races between threads.
virtual_and_real = pytest.mark.parametrize("lab", [
    pytest.param("virtual", marks=pytest.mark.virtual),
    pytest.param("real", marks=pytest.mark.timed)], indirect=True)


def wait_for(sockets: list[VirtualSocket], _events: int, timeout: float | None) -> bool:
    only, = sockets
    return only.has_datagram(timing.HANG_SECONDS if timeout is None else timeout)


@contextlib.contextmanager
def virtual_laboratory(build: pathlib.Path) -> Iterator[VirtualLaboratory]:
    """Meanwhile posthaste_client.py, which knows no laboratory, also runs in simulated time."""
    with VirtualLaboratory(build, 1, CARD_TICK) as lab:
        time = types.SimpleNamespace(monotonic=lab.clock.now)
        with (mock.patch.multiple(client, time=time, wait_for=wait_for),
              mock.patch.object(timing, "limits_allowed", True),
              mock.patch("uuid.uuid4", lambda: uuid.UUID(bytes=lab.dice.randbytes(16), version=4))):
            yield lab
