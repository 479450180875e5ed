# SPDX-License-Identifier: BSD-3-Clause
"""What is known of an agent or a capability that frames go to."""
from __future__ import annotations

import collections

from .congestion import RoundTrip, Window
from .delivery import Delivery
from .frame import Frame
from .timers import NEVER

PATHS_MAX = 10_000  # then those that are not in use are forgotten
REORDERING = 3  # later frames that make a missing one a loss (RFC 9002, 6.1.1)


class Sent:
    """A frame on its way."""

    __slots__ = ("delivery", "path", "index", "number", "at", "repeated")

    def __init__(self, delivery: Delivery, path: Path, index: int, number: int, at: float,
                 repeated: bool) -> None:
        self.delivery: Delivery | None = delivery  # None: it has arrived, or is lost
        self.path = path
        self.index = index
        self.number = number
        self.at = at
        self.repeated = repeated


class Path:
    """All messages to one destination share its window."""

    basic = False  # the agent's frames lack the flag EXTENDED
    unpacks = False
    incarnation = 0  # 0: not known
    previous_incarnation = 0
    named = False  # frames to the capability need its name
    packed_at = 0.0
    asked_at = -NEVER  # whether it unpacks

    # For packs to a capability: of the capability, and then of an agent.
    unreported = 0  # messages to it that have not arrived
    stream_at, stream_count = -NEVER, 0  # the last message of the present stream
    alone_until = 0.0
    overdue = 0  # leads
    packs_of = 0  # the incarnation that takes such packs
    has_packs = False  # it has reported one

    next_number = 0
    flying = 0  # frames
    largest_arrived = -1
    largest_reported = -1  # the receiver has told of all frames before it that it has got
    reordering = REORDERING
    timeouts = 0  # in a row
    sent_at = heard_at = 0.0
    paced_until = 0.0
    overflow_frames = overflow_until = 0.0  # after a loss; see Bursts
    overflow_from = 0  # the number of the first frame whose loss lowers that further
    wake_at = watch_at = NEVER

    datagram_bytes = 0xffff  # the longest that arrives, as far as is known
    size_confirmed = False  # by the last round of probes
    long_repeats = 0  # since then
    has_misfits = False  # a message may be divided for a larger size
    round = 0  # the number of the one that is on its way; 0: none
    rounds_silent = rounds_lost = 0  # in a row: without any report, and without that of the size
    longest_probe = 0  # that was reported in these rounds
    probe: Frame | None = None  # how those to a capability are addressed
    probe_at = 0.0  # no round begins before
    raise_at = NEVER  # then larger sizes are tried

    scout: Delivery | None = None  # routers refuse the destination; only this one is repeated
    scout_wait = 0.0
    denied_at = NEVER  # since when they say that it does not exist
    code = 0  # of their last error, until a report comes
    unreachable = False
    gone = False  # the agent, until a frame of it comes
    lapsed = False  # it was silent when routers forgot it: its lease has ended, but it may live
    listed: dict[bytes, float] | None = None  # providers, and when a query last had each
    listed_at = 0.0
    in_hand = 0  # requests
    ping: Delivery | None = None

    def __init__(self, destination: bytes) -> None:
        self.id = destination
        self.trip = RoundTrip()
        self.window = Window()
        self.flight: collections.deque[Sent] = collections.deque()
        self.ready: collections.OrderedDict[Delivery, None] = collections.OrderedDict()
        self.deliveries: dict[Delivery, None] = {}

    def is_extended(self) -> bool:
        """Whether it is an agent that is known to keep the contract."""
        return self.unpacks and not self.basic


class Paths(dict[bytes, Path]):
    """By destination. A missing one is made."""

    def __init__(self) -> None:
        super().__init__()
        self._tidy_at = PATHS_MAX

    def __missing__(self, destination: bytes) -> Path:
        if len(self) >= self._tidy_at:
            idle = [path for path in self.values()
                    if not (path.deliveries or path.flying or path.unreported)]
            idle.sort(key=lambda path: max(path.sent_at, path.heard_at))
            for path in idle[:PATHS_MAX // 2]:
                del self[path.id]
            self._tidy_at = max(PATHS_MAX, len(self) + PATHS_MAX // 2)
        path = self[destination] = Path(destination)
        return path
