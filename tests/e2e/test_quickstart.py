# SPDX-License-Identifier: BSD-3-Clause
"""What `tools/quickstart --keep` leaves running, and that --stop takes it away."""
import pathlib
import re

import pytest

from lab.namespaces import run

TOOL = pathlib.Path(__file__).resolve().parents[2] / "tools/lab/quickstart_lab.py"
STATE = pathlib.Path("/run/posthaste-quickstart.json")


def test_what_is_kept_can_be_looked_at_and_stopped(build):
    if STATE.exists():
        pytest.skip("a quickstart of this machine's user is running")

    def quickstart(*words):
        return run("/usr/bin/python3", TOOL, "--build", build, *words, check=False)
    try:
        kept = quickstart("--keep", "--count", 20)
        assert kept.returncode == 0, kept.stdout + kept.stderr
        socket = re.search(r"--socket (\S+) show agents", kept.stdout).group(1)
        shown = run(build / "tools/posthastectl", "--socket", socket, "show", "agents").stdout
        assert all(name in shown for name in ("a1", "a2")), shown
    finally:
        stopped = quickstart("--stop")
    assert stopped.returncode == 0 and "nothing left" in stopped.stdout
    assert not pathlib.Path(socket).exists() and not STATE.exists()


def test_requests_of_the_client_library_get_their_replies(build: pathlib.Path) -> None:
    # So many that the first frames do not count: they wait for a name or a next hop.
    done = run("/usr/bin/python3", TOOL, "--build", build, "--count", 500)
    assert re.search(r"library: request and reply +500 +500 +0 ", done.stdout), done.stdout
    share = re.search(r"the fast path took ([\d.]+)%", done.stdout)
    assert share and float(share.group(1)) >= 90, done.stdout
