# SPDX-License-Identifier: BSD-3-Clause
"""A compiler waits for the timed tests that run, and later ones wait for it."""
import pathlib
import threading

from lab.namespaces import wait_until
from runner.turns import Turns


def is_awaited(path):
    return any("->" in line and f":{path.stat().st_ino} " in line
               for line in pathlib.Path("/proc/locks").read_text().splitlines())


def test_a_compiler_runs_between_timed_tests(tmp_path):
    events = []

    def compiles():
        turns = Turns()
        with turns.timed(tmp_path), turns.compiling():
            events.append("compiler")

    def later():
        with Turns().timed(tmp_path):
            events.append("later test")
    threads = [threading.Thread(target=target, daemon=True) for target in (compiles, later)]
    with Turns().timed(tmp_path):
        for thread, lock in zip(threads, ("turn.lock", "queue.lock")):
            thread.start()
            wait_until(lambda: events or is_awaited(tmp_path / lock))
        events.append("first test")
    for thread in threads:
        thread.join()
    assert events == ["first test", "compiler", "later test"]
