# SPDX-License-Identifier: BSD-3-Clause
"""An agent for programs without asyncio. Its methods may be called by any thread."""
from __future__ import annotations

import collections
import contextlib
import logging
import select
import signal
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from typing import Any

from .agent import CLOSE_SECONDS, OPEN_SECONDS
from .base import Base, Message
from .errors import Closed, NoAnswer, PosthasteError
from .receiving import Arrival
from .registration import ENDED
from .sending import Done

LEAD_SECONDS = 0.05  # the longest wait for a datagram: signals and other threads change things too
FOLLOW_SECONDS = 1.0
FOREVER = 1e9
log = logging.getLogger("posthaste")


class Outcome:
    """What a thread waits for."""

    __slots__ = ("agent", "done", "error", "answer")

    def __init__(self, agent: Agent) -> None:
        self.agent = agent
        self.done = False
        self.error: PosthasteError | None = None
        self.answer: Arrival | PosthasteError | None = None

    def settle(self, error: PosthasteError | None) -> None:
        self.error, self.done = error, True

    def answered(self, answer: Arrival | PosthasteError) -> None:
        self.answer, self.done = answer, True

    def result(self, timeout: float | None = None) -> None:
        """Waits until it is done, and raises its error. Raises NoAnswer after the timeout."""
        if not self.agent.wait(lambda: self.done, timeout):
            raise NoAnswer(f"not within {timeout} s")
        if self.error is not None:
            raise self.error


class Agent(Base):
    """As posthaste.Agent, with methods that return when they are done.

        with posthaste.blocking.Agent("192.0.2.1") as agent:
            answer = agent.request("vision/ocr", image, timeout=2)"""

    def __enter__(self) -> Agent:
        self.open()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def open(self, timeout: float = OPEN_SECONDS) -> None:
        """Registers. Raises IdInUse or another Refused, NoAnswer if no router answers, or OSError
        if none has an address."""
        until = time.monotonic() + timeout
        routers = self._find_routers()
        routers.wait(timeout)
        line = self._open(routers)
        self._inbox: collections.deque[Arrival] = collections.deque()
        self._leader = threading.Lock()  # of the thread that serves the line for all
        self._followers: dict[threading.Event, Callable[[], object]] = {}  # the others that wait
        self._told_to_end = False
        self._poll = select.poll()
        self._poll.register(line.socket, select.POLLIN)
        try:
            self._await(self._begin, until - time.monotonic())
        except NoAnswer:
            self._hang_up()
            raise NoAnswer(f"no answer from {', '.join(self._routers)}") from None
        except BaseException:
            self._hang_up()
            raise

    def _disown(self) -> None:
        super()._disown()
        self._inbox.clear()
        self._leader = threading.Lock()
        self._followers = {}

    def close(self) -> None:
        """Deregisters, after messages on their way have arrived. Requests that nobody has taken
        fail at the other side."""
        if self._line is None:
            return
        try:
            while self._inbox:
                Message(self, self._inbox.popleft()).give_up("the agent was closed")
            for start in (self._when_sent, lambda done: self._when_room(done, 1), self._deregister):
                with contextlib.suppress(NoAnswer, Closed):
                    self._await(start, CLOSE_SECONDS)
        finally:
            self._hang_up()

    def drain(self, timeout: float = 30.0) -> None:
        """Takes no new conversations, and waits until messages on their way have arrived. What has
        come before is still there for receive()."""
        until = time.monotonic() + timeout
        with contextlib.suppress(NoAnswer):
            self._await(lambda done: self._register(done, draining=True), timeout)
            self._await(self._when_sent, max(0.0, until - time.monotonic()))

    def wait(self, done: Callable[[], object], timeout: float | None = None) -> bool:
        """Waits until done() is true. False: not within the timeout. One of the threads that wait
        serves the line for all."""
        until = time.monotonic() + (FOREVER if timeout is None else timeout)
        turn: threading.Event | None = None
        try:
            while not done():
                if (leader := self._leader).acquire(blocking=False):
                    try:
                        if not self._lead(done, until):
                            return False
                    finally:
                        leader.release()
                elif turn is None:
                    turn = threading.Event()
                    self._followers[turn] = done  # and once more: the leader may just have gone
                elif (left := until - time.monotonic()) <= 0:
                    return False
                else:
                    turn.wait(min(left, FOLLOW_SECONDS))
                    turn.clear()
            return True
        finally:
            if turn is not None:
                self._followers.pop(turn, None)
            if self._followers and not self._leader.locked():
                for other in [*self._followers][:1]:
                    other.set()  # it leads now

    def _lead(self, done: Callable[[], object], until: float) -> bool:
        """Serves the line until done() is true. False: not within the time."""
        while True:
            line = self.line  # another thread may close it
            now = time.monotonic()
            wait = min(LEAD_SECONDS, until - now, LEAD_SECONDS if line.due is None else
                       line.due - now)
            self._poll.poll(max(0.0, wait) * 1000)
            line.serve()
            for turn, is_done in [*self._followers.items()]:
                if is_done():
                    turn.set()
            if done():
                return True
            if time.monotonic() >= until:
                return False

    def _await(self, start: Callable[[Done], None], timeout: float | None = None) -> None:
        outcome = Outcome(self)
        start(outcome.settle)
        outcome.result(timeout)

    def run(self) -> None:
        """Serves until the program is told to end, by SIGINT or SIGTERM; then drains and closes.
        The handlers run one after the other, in this thread. Raises Closed if another host has
        registered the id."""
        def end(*_: object) -> None:
            self._told_to_end = True

        with self:
            if threading.current_thread() is threading.main_thread():
                for number in (signal.SIGINT, signal.SIGTERM):
                    signal.signal(number, end)
            while not self._told_to_end:
                self.wait(lambda: self._inbox or self._told_to_end or self.state in ENDED)
                if self._inbox:
                    self._handle(self._inbox.popleft())
                elif self.state in ENDED:
                    raise Closed(f"the agent's id is {self.state}")
            with contextlib.suppress(NoAnswer):
                self._await(lambda done: self._register(done, draining=True), CLOSE_SECONDS)
            while self._inbox:
                self._handle(self._inbox.popleft())

    def _handle(self, arrival: Arrival) -> None:
        self._taken(arrival)
        capability, handler = self._capability_of(arrival)
        if handler is None:
            return
        message = Message(self, arrival, capability)
        try:
            message.settle(handler(message))
        except Exception as error:
            log.exception("the handler of %s failed", capability)
            message.give_up(f"{type(error).__name__}: {error}")

    def request(self, to: uuid.UUID | str, data: bytes = b"", *, timeout: float = 30.0,
                conversation: int | None = None, strategy: str = "sticky",
                traceparent: str | None = None) -> Message:
        """As Agent.request() for asyncio."""
        outcome = Outcome(self)
        key = self._request(to, data, timeout, conversation, strategy, outcome.answered,
                            traceparent)
        if not self.wait(lambda: outcome.done, timeout) or outcome.answer is None:
            self._forget(key)
            raise NoAnswer(f"no answer from {to} in {timeout} s")
        return self._result(outcome.answer)

    def send(self, to: uuid.UUID | str, data: bytes, *, acknowledge: bool = False,
             timeout: float = 30.0, conversation: int | None = None, strategy: str = "sticky",
             to_all: bool = False, traceparent: str | None = None) -> None:
        """As Agent.send() for asyncio."""
        outcome = Outcome(self) if acknowledge else None
        if not acknowledge and self._must_wait_for_room() and not self.wait(
                lambda: self._line is None or not self._must_wait_for_room(), timeout):
            raise NoAnswer(f"not sent: the socket was full for {timeout} s")
        self._send(to, data, done=None if outcome is None else outcome.settle, timeout=timeout,
                   conversation=conversation, strategy=strategy, to_all=to_all,
                   traceparent=traceparent)
        if outcome is not None:
            outcome.result()

    def post(self, to: uuid.UUID | str, data: bytes, *, timeout: float = 30.0) -> Outcome:
        """Sends an acknowledged message without waiting: its result() waits until it arrived."""
        outcome = Outcome(self)
        self._send(to, data, done=outcome.settle, timeout=timeout)
        return outcome

    def receive(self, timeout: float | None = None) -> Message | None:
        """The next message; None if none came in time. For programs that do not call run(). Raises
        Closed."""
        until = None if timeout is None else time.monotonic() + timeout
        while True:
            if self.wait(lambda: self._inbox or self.state in ENDED, timeout):
                with contextlib.suppress(IndexError):  # another thread was faster
                    arrival = self._inbox.popleft()
                    self._taken(arrival)
                    return Message(self, arrival, self._capability_of(arrival)[0])
                if self.state in ENDED:
                    raise Closed(f"the agent is {self.state}")
            if until is not None and (timeout := until - time.monotonic()) <= 0:
                return None

    def __iter__(self) -> Iterator[Message]:
        """All messages until the program closes the agent."""
        try:
            while (message := self.receive()) is not None:
                yield message
        except Closed:
            if self.state != "closed":
                raise

    def _arrived(self, arrival: Arrival) -> None:
        self._inbox.append(arrival)

    def _call(self, function: Callable[..., None], *arguments: Any) -> None:
        function(*arguments)
