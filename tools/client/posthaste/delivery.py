# SPDX-License-Identifier: BSD-3-Clause
"""A message on its way, and the sequence that keeps those of one conversation in order."""
from __future__ import annotations

import collections
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from posthaste_client import AGENT

from .errors import PosthasteError
from .frame import ACKNOWLEDGE, EXTENDED, FRAGMENTS_AHEAD, NUMBERS
from .timers import NEVER

if TYPE_CHECKING:
    from .path import Path, Sent
    from .search import Search
    from .streams import Parts

# When a request that may have been begun goes to another provider.
REPEAT_NEVER, REPEAT_IF_GONE, REPEAT_IF_SILENT = range(3)
REPEATS = {"never": REPEAT_NEVER, "if-gone": REPEAT_IF_GONE, "if-silent": REPEAT_IF_SILENT}

(WAITING,   # for its turn in the sequence, or for the answer to a probe
 SENDING,   # has frames to send, or on their way
 RESTING,   # was refused; its timer puts it back into the window
 CALLING,   # its timer repeats the first frame, outside the window
 EARLY,     # is complete at the receiver, and waits there for its turn
 IN_HAND,   # a request that its provider has taken
 ENDED) = range(7)

Done = Callable[[PosthasteError | None], None]


def ignore(error: PosthasteError | None) -> None:
    """A Done for messages whose end does not matter."""


class Delivery:
    """One message, and how far it is. Most members keep the values of the class, so that a short
    request is cheap."""

    addressing = AGENT
    capability = ""  # its name
    flags = ACKNOWLEDGE | EXTENDED
    tlvs = b""  # trace context, part
    fragment_tlvs = b""  # only fragments have them
    headers = b""
    repeat = REPEAT_IF_GONE
    patience = 0.0  # each report moves the deadline so far ahead
    careful = False  # is sent only when its receiver is known
    parts: Parts | None = None  # of a request whose answer may come in parts

    batched = False  # it is a batch to a capability, or a piece of one
    records: list[tuple[bytes, Done]] | None = None  # of one that has several messages
    dones: list[Done] | None = None  # of the messages of a pack for an agent
    once = False  # its program has asked for no acknowledgement

    state = WAITING
    holder = b""  # the agent that its frames go to; empty: the capability
    path: Path | None = None
    sequence: Sequence | None = None
    number = -1  # in the sequence; -1: it has none
    same: Delivery | None = None  # with the same ids
    probe: Delivery | None = None  # that it waits for
    search: Search | None = None
    was_silent = False  # no provider has said anything of it for a while
    searched = False  # since the first copy
    asks = False  # it is a probe of a search
    asks_everyone = False  # in a search

    follows = False  # a policy redirects its frames, and any agent may report them
    taker = b""  # the agent that does so
    left = b""  # the receiver from before the redirect, if it is known

    payload = b""  # with the headers
    count = 1  # fragments
    fragment_bytes = 0
    divided_at = 0.0
    sent = 0  # fragments that were sent at least once
    limit = 1  # fragments that may be sent
    arrived = 0  # a bit for each fragment
    lost: list[int] | None = None  # fragments to be sent again, but for the first
    again = False  # the first one is
    resent = False  # another one was
    grounded = False  # only the first one is sent until a report comes

    attempt = 0  # counts the copies of the first frame
    open = 0  # a bit for each attempt that nobody has refused; bit 0: for older ones
    whole = False  # all fragments were sent
    doubt = False  # an agent that is gone may have got it
    named = False  # the last one had the capability's name
    first_at = 0.0  # of the first copy
    first_number = 0  # of that frame on its path
    code = 0  # of the last refusal
    limited = False  # a rate limit has refused a frame of it
    wait = 0.0
    again_at = wake_at = NEVER

    def __init__(self, destination: bytes, data: bytes, conversation: int, message: int,
                 performative: int, deadline: float, done: Callable[[Any], None]) -> None:
        self.destination = destination
        self.data = data
        self.conversation = conversation
        self.message = message
        self.performative = performative
        self.deadline = deadline
        self.done = done  # gets the error; or else the answer of a request, or None
        self.flying: dict[int, Sent] = {}  # by fragment

    def first_holder(self) -> bytes:
        return self.destination if self.addressing == AGENT else b""

    def undivide(self) -> None:
        """Makes it one frame again, that was never sent."""
        self.sent = self.arrived = 0
        self.count = self.limit = 1
        self.lost = None

    def receiver(self) -> bytes:
        """The agent that has some of it, if that is known."""
        return self.follows and self.taker or self.holder

    def is_bound(self) -> bool:
        """Whether one known agent reports its frames, so that a missing report means a loss."""
        return bool(self.taker if self.follows else self.holder)

    def fragments_ahead(self) -> int:
        """Of the first missing one. A report about them is no longer than a fragment."""
        return min(FRAGMENTS_AHEAD, 8 * (self.fragment_bytes - 32))

    def may_have_arrived(self) -> bool:
        """Whether a copy may have reached the program where it is sent to now."""
        return self.whole and self.open != 0

    def is_repeatable(self) -> bool:
        """Whether it may go to another provider if this one is gone."""
        return not self.may_have_arrived() or \
            self.repeat != REPEAT_NEVER and (self.parts is None or not self.parts.begun)

    def delivered(self) -> bool | None:
        """As PosthasteError.delivered."""
        return None if self.doubt or self.may_have_arrived() else False

    def close_attempt(self, attempt: int) -> bool:
        """A copy was refused; 0: the oldest. False: that was known."""
        bit = 1 << attempt if attempt else (known := self.open & ~1) & -known
        was_open = self.open & bit
        self.open &= ~bit
        return bool(was_open)


class Sequence:
    """The acknowledged messages of one conversation with one destination."""

    __slots__ = ("holder", "basic", "run", "next_number", "waiting", "open", "parked", "heard_at")

    def __init__(self, holder: bytes, run: int) -> None:
        self.holder = holder  # empty: no provider has reported yet
        self.basic = False  # the provider's client keeps no order, and takes nothing by its id
        self.run = run % NUMBERS
        self.next_number = 0
        self.waiting: collections.OrderedDict[Delivery, None] = collections.OrderedDict()
        self.open: collections.OrderedDict[Delivery, None] = collections.OrderedDict()  # numbered
        # Open ones that were refused for lack of room. Each that arrives lets two of them go.
        self.parked: collections.OrderedDict[Delivery, None] = collections.OrderedDict()
        self.heard_at = 0.0

    def first(self) -> Delivery:
        return next(iter(self.open))

    def unnumber(self, delivery: Delivery) -> None:
        if delivery.number >= 0:
            del self.open[delivery]
            self.parked.pop(delivery, None)
            delivery.number = -1

    def may_send_next(self) -> bool:
        """One message after the other gets into the window, so that other conversations get their
        turns. All wait until the first one has found a provider."""
        if not self.open:
            return True
        last = next(reversed(self.open))
        return bool(self.holder or self.basic) and last.whole and not self.parked and \
            self.first().state != RESTING
