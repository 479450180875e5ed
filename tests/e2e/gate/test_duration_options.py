# SPDX-License-Identifier: BSD-3-Clause
"""The duration options of the gate and the link."""
import pytest

from lab import clock
from lab.laboratory import program
from lab.namespaces import run


@pytest.mark.parametrize("line", [
    "gate --max-connection-age", "gate --drain-timeout", "link connect a --timeout",
    "link connect a --drain-timeout", "link connect a --silence-timeout",
    "link expose a 3003 --allow-anyone --probe-interval"])
def test_every_duration_takes_a_unit(lab, line):
    name, *words = line.split()
    cases = {"": ["30", "1.5", "1e3", "30s", "30 s", "1000ms", "1.5h", "5min"],
             "is not a duration": ["s", "nan", "5M", "1,5s", "1h30m", "3w"],
             "is too short": ["-1", "-1s"], "is too long": ["inf", "1200d"]}
    if words[-1] == "--silence-timeout":  # its range, 1 to 1,000,000 s, reveals each unit's factor
        cases[""] += ["1000000s", "16666m", "277.7h", "11.57d"]
        cases["is too short"] += ["999ms"]
        cases["is too long"] += ["1000001s", "16667m", "277.8h", "11.58d"]
    for error, values in cases.items():
        for value in values:
            done = run(program(lab.build, f"{name}/posthaste-{name}"), "--check", *words, value,
                       check=False)
            assert done.returncode == (2 if error else 0), done.stderr
            assert not error or f"{words[-1]}: '{value}' {error}" in done.stderr


def test_the_converted_duration_takes_effect(host):
    gate = host.gate("--max-connection-age", "0.02m")
    start = clock.now()
    assert host.web(gate).end() == (1001, "the connection has reached its maximum age")
    assert clock.now() - start > 1
