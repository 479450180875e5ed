# SPDX-License-Identifier: BSD-3-Clause
"""What programs ask of their core, and the record of what became of it."""
import dataclasses
import math
import random
from typing import NamedTuple

INBOX_BYTES = 200_000  # as in meson.build


def data_of(number, size):
    """Data that tell whose they are, and in which no fragment is like another."""
    return b"%07d:" % number + (random.Random(number).randbytes(size - 8) if size > 8 else b"")


def number_of(data):
    return int(data[:7])


class Received(NamedTuple):
    handle: object
    data: bytes
    headers: dict
    wants_reply: bool
    missed: int = 0


@dataclasses.dataclass(eq=False)
class Call:
    """A request, or a message."""
    to: bytes | str
    size: int = 8
    is_request: bool = True
    # With neither of the next two, a message is sent with PH_ACKNOWLEDGE.
    plain: bool = False  # a message with the default, PH_ONCE
    bare: bool = False  # a message without acknowledgement
    gathers: bool = False  # a request to all providers
    waits: bool = False  # until its destination has started
    timeout: float = 30.0
    conversation: int | None = None
    strategy: str = "sticky"
    priority: int = 5
    repeat: str = "default"
    repeats_max: int | None = None
    headers: dict = dataclasses.field(default_factory=dict)
    traceparent: str = ""
    capability: str = ""  # of the agent whose id is in `to`
    failure: str | None = None  # the handler fails with this code, which may be empty
    work: float = 0.0  # seconds of the handler
    answer_size: int = 8
    parts: int = 0
    joined_bytes: int = 0  # of a reply without parts, which the handler sends ahead of the rest
    part_pause: float = 0.0  # of the caller
    text: bytes = b""  # that a policy looks for
    text_at: int = 8

    def begin(self, number, process):
        self.number, self.process, self.clock = number, process, process.clock
        self.data = data_of(number, self.size)
        self.data = self.data[:self.text_at] + self.text + self.data[self.text_at:]
        self.started_at, self.ended_at = self.clock.now, math.inf
        self.outcome = self.delivered = self.handle = self.stream = None
        self.begun = []  # (time, process)
        self.failures = []  # of a message without a receipt: (time, error), its own or another's
        self.parts_sent = self.parts_taken = self.parts_ahead = 0

    def __str__(self):
        return f"call {self.number}, {self!r}"

    def _end(self, outcome):
        assert self.outcome is None, f"{self} has ended twice"
        self.outcome, self.ended_at = outcome, self.clock.now

    def answer(self, data, headers):
        self._end("ok")
        if self.is_request:
            assert (data, headers) == (data_of(self.number, self.answer_size), self.headers), \
                f"a wrong answer to {self}"

    def gather(self, results):
        """Each is a provider's id, and "ok" with the data and headers, or as for fail()."""
        self._end("ok")
        self.results = {provider: (outcome, more) for provider, outcome, more in results}
        assert len(self.results) == len(results), f"{self} has asked a provider twice"

    def fail(self, error, delivered):
        self._end(error)
        self.delivered = delivered
