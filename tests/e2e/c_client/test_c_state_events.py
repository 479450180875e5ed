# SPDX-License-Identifier: BSD-3-Clause
"""The events that change a message's copies and a peer's presence; state_events.c has the table."""
import pathlib
import re
import subprocess

from testkit.c_programs import CLIENT, program_of

TABLE = pathlib.Path(__file__).with_name("state_events.c")


def test_each_row_of_the_table(build):
    table = subprocess.run([program_of("state_events", build)], capture_output=True, text=True,
                           check=False)
    assert (table.stdout, table.returncode) == ("", 0)


def test_each_event_has_a_row():
    events = [event for name in ("copies", "presence") for event in re.findall(
        rf"\b({name}_\w+)\(struct", (CLIENT / f"c/protocol/state/{name}.h").read_text())]
    assert len(events) > 20
    assert [event for event in events if f"{event}(it" not in TABLE.read_text()] == []
