# SPDX-License-Identifier: BSD-3-Clause
"""The environments of tools/test have the conditions that they claim."""
import os
import sys

import pytest

from lab import clock
from lab.namespaces import run
from lab.timing import HANG_SECONDS
from runner.environments.runner import ENTER, prefix_of
from runner.report import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.namespaces, pytest.mark.real_root]


def output_in(name, script):
    return run(*prefix_of([name]), "sh", "-c", script).stdout.split()


def test_the_uptime_is_low():
    assert 10 <= float(output_in("uptime", "cat /proc/uptime")[0]) < 10 + HANG_SECONDS


def test_the_children_of_a_command_see_a_date_three_years_ahead():
    command = ("import os; from lab.entry_point import run_command; "
               "run_command('date', lambda: os.system('date +%s'))")
    seen = run(*prefix_of(["date"]), sys.executable, "-c", command, cwd=ROOT / "tools").stdout
    assert round((int(seen) - clock.unix_time()) / 86_400) == 3 * 365


def test_the_container_has_the_capabilities_of_docker_and_no_user_namespaces():
    script = "id -u; grep CapEff /proc/self/status; unshare --user true || echo refused"
    assert output_in("container", script) == ["0", "CapEff:", "00000000a80425fb", "refused"]


@pytest.mark.parametrize("name", ["uptime", "date", "container", "no-apt"])
def test_no_process_stands_between_the_runner_and_its_command(name):
    assert output_in(name, "echo $PPID") == [str(os.getpid())]


def test_the_package_manager_is_hidden():
    script = "command -v apt-get || command -v dpkg-query || echo neither"
    assert output_in("no-apt", script) == ["neither"]


def test_an_ordinary_user_reaches_the_copy_below_a_private_folder(tmp_path):
    copy, place = tmp_path / "copy", tmp_path / "private/place"
    place.parent.mkdir(mode=0o700)
    run("install", "-D", "--mode=755", ENTER, copy / "enter")
    said = run(ENTER, "tree", copy, place, place / "enter", "user", "sh", "-c", "id -u; pwd").stdout
    assert said.splitlines() == ["65534", str(place)]
    assert not list(place.iterdir())
