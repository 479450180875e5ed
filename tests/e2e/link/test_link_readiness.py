# SPDX-License-Identifier: BSD-3-Clause
"""When posthaste-link tells systemd that it has started."""
import os
import socket
import subprocess

import pytest

from lab.link import link_program
from testkit.link_ends import NAME


@pytest.mark.parametrize("words, outcome", [
    (["expose", NAME, "--allow-anyone", "--", "cat"], b"offering"),
    (["expose", NAME, "--allow-anyone", "3003"], b"not offering"),
    (["connect", NAME, "--listen", "0"], b"listening on")],
    ids=["expose", "server down", "connect"])
def test_systemd_learns_of_the_start_after_its_outcome(lab, laptop, words, outcome):
    """The manual's restart stops the old instance as soon as the new one has started."""
    address = str(lab.folder / "notify")
    systemd, log = (laptop.keep(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)) for _ in range(2))
    systemd.bind(address)
    log.connect(address)  # so log lines and notifications arrive in the order of their sending
    lab.processes.append(subprocess.Popen(
        laptop.space.command(link_program(lab.build), *words), stderr=log, start_new_session=True,
        env={**os.environ, "NOTIFY_SOCKET": address}))
    lines = []
    while b"READY=1" not in (line := systemd.recv(1000)):
        lines.append(line)
    assert b"posthaste-link: " + outcome in b"".join(lines)
