# SPDX-License-Identifier: BSD-3-Clause
"""How long the datagrams to each destination may be: path MTU discovery as in RFC 8899.

Probes leave in rounds, the longest first. A round ends with an empty probe. When that is reported,
the others count as lost; so a dead path says nothing about sizes."""
from __future__ import annotations

from collections.abc import Callable

from posthaste_client import AGENT, HEADER_BYTES, WANT_ERROR

from .delivery import CALLING, Delivery
from .frame import (
    ACKNOWLEDGE, DATAGRAM_MIN, DATAGRAM_SMALL, EXTENDED, INFORM, PROBE, Frame, name_tlv, padded)
from .path import Path
from .registration import Registration
from .timers import NEVER, Random

STEPS = (4_000, 1_472, 1_420, 1_352, DATAGRAM_SMALL, 1_152, 1_024, 768, DATAGRAM_MIN)
REPEATS = 2  # of long frames, until a round begins
HEARD_SECONDS = 1.0  # a receiver that has reported since then is slow, not out of reach
ROUNDS_LOST = 4  # in a row, until the size goes down
CHECK_SECONDS = 1.0  # for so long a size counts as confirmed
RAISE_SECONDS = 10.0  # between two tries of larger sizes
RECENT = 16  # rounds to capabilities, and frames that were sent once, whose answers are known


class Sizes:
    """`timeout` gives that of a path. `refit` has a path's messages divided that are too long."""

    def __init__(self, emit: Callable[[bytes], None], registration: Registration,
                 datagram_bytes: int, random: Random, timeout: Callable[[Path], float],
                 refit: Callable[[Path], None]) -> None:
        self.emit = emit
        self.registration = registration
        self.datagram_bytes = datagram_bytes  # that the agent's own network takes
        self.timeout, self.refit = timeout, refit
        # The message id of a probe: this mark, the number of the round, and the probe's size.
        self._mark = random() >> 32
        self._round = 0
        self._rounds: dict[int, Path] = {}
        self._sent_once: dict[tuple[int, int], Path] = {}

    def of(self, path: Path) -> int:
        return path.datagram_bytes if path.datagram_bytes < self.datagram_bytes else \
            self.datagram_bytes

    def safe(self, path: Path) -> int:
        """For frames that are sent once."""
        size = self.of(path)
        return size if path.size_confirmed or not path.is_extended() else min(size, DATAGRAM_SMALL)

    def lower(self, path: Path, size: int, now: float) -> None:
        if max(size, DATAGRAM_MIN) < self.of(path):
            path.datagram_bytes = max(size, DATAGRAM_MIN)
            path.raise_at, path.rounds_lost = now + RAISE_SECONDS, 0

    # What begins a round.

    def repeated(self, delivery: Delivery, path: Path, size: int, now: float) -> None:
        """A long frame was sent again."""
        if size > self.of(path):
            self.refit(path)
        if delivery.state == CALLING and delivery.count > 1 and now < path.heard_at + HEARD_SECONDS:
            return  # it waits for a grant
        path.long_repeats += 1
        if path.long_repeats >= REPEATS and now >= path.probe_at:
            self._probe(path, delivery, now)

    def divided(self, delivery: Delivery, path: Path, now: float) -> None:
        if now >= path.raise_at:
            self._probe(path, delivery, now)

    def sent_once(self, path: Path, conversation: int, message: int, now: float) -> int:
        """A long frame is about to be sent once, and so its loss will not be noticed. Returns
        flags for it: without probes, only a router's error can tell."""
        if now < path.probe_at:
            return 0
        if path.is_extended():
            self._probe(path, None, now)
            return 0
        path.probe_at = now + CHECK_SECONDS
        self._sent_once[conversation, message] = path
        if len(self._sent_once) > RECENT:
            del self._sent_once[next(iter(self._sent_once))]
        return WANT_ERROR

    def _probe(self, path: Path, about: Delivery | None, now: float) -> None:
        """`about`: a message whose conversation leads to its provider."""
        if path.basic and not path.unpacks:
            return  # its program would get the probes
        if about is not None and not about.holder:
            path.probe = Frame(path.id, b"", addressing=about.addressing,
                               conversation=about.conversation,
                               tlvs=name_tlv(about.capability) if path.named else b"")
        size, raises = self.of(path), now >= path.raise_at
        sizes = {size}
        if raises:
            path.raise_at = now + RAISE_SECONDS
            sizes.update(step for step in (self.datagram_bytes, *STEPS)
                         if size < step <= self.datagram_bytes)
        if path.rounds_lost:
            sizes.update(step for step in STEPS if step < size)
        else:
            path.longest_probe = 0
        self._round = path.round = self._round % 0xffff + 1
        if path.probe is not None:
            self._rounds[self._round] = path
            if len(self._rounds) > RECENT:
                del self._rounds[next(iter(self._rounds))]
        path.probe_at = now + min(CHECK_SECONDS, self.timeout(path) * 2**path.rounds_silent)
        path.rounds_silent = min(path.rounds_silent + 1, 8)
        like = path.probe or Frame(path.id, b"", addressing=AGENT)
        header = HEADER_BYTES + padded(like.tlvs) + self.registration.tag_room()
        for each in (*sorted(sizes, reverse=True), 0):
            self.emit(like._replace(
                source=self.registration.agent, payload=bytes(max(0, each - header)),
                performative=INFORM, flags=ACKNOWLEDGE | EXTENDED | PROBE,
                message=self._mark << 32 | self._round << 16 | each).encode())

    # What comes back.

    def reported(self, message: int, peer: Path, now: float) -> None:
        """Takes a report that is about no open message."""
        if message >> 32 != self._mark:
            return
        number, size = message >> 16 & 0xffff, message & 0xffff
        path = self._rounds.get(number, peer)
        if size:
            path.longest_probe = max(path.longest_probe, size)
            if size > self.of(path):
                path.datagram_bytes = size
                if size >= self.datagram_bytes:
                    path.raise_at = NEVER
        elif number == path.round:
            self._end_round(path, now)

    def _end_round(self, path: Path, now: float) -> None:
        path.round = path.rounds_silent = 0
        path.size_confirmed = path.longest_probe >= self.of(path)
        if not path.size_confirmed:
            path.rounds_lost += 1
            if path.rounds_lost < ROUNDS_LOST:
                self._probe(path, None, now)
                return
            self.lower(path, path.longest_probe, now)
        path.size_confirmed, path.rounds_lost, path.long_repeats = True, 0, 0
        path.probe_at = now + CHECK_SECONDS
        self.refit(path)

    def refused(self, frame: Frame, limit: int, now: float) -> None:
        """Takes the error too-large for a frame that belongs to no open message."""
        if (path := self._sent_once.pop((frame.conversation, frame.message), None)) is not None:
            self.lower(path, limit, now)
