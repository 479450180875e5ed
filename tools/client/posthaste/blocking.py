# SPDX-License-Identifier: BSD-3-Clause
"""An agent for programs without asyncio. Its methods may be called by any thread."""
from __future__ import annotations

import collections
import contextlib
import functools
import logging
import select
import threading
import time
import uuid
from collections.abc import Callable, Generator, Iterator
from typing import Any

from .agent import OPEN_SECONDS
from .base import NO_HANDLER, Base, destination
from .closing import CLOSE_SECONDS, DELIVER_SECONDS, interrupts
from .delivery import Done
from .errors import Closed, NoAnswer, PosthasteError
from .headers import Headers
from .message import Message
from .queries import Provider, Query
from .receiving import Arrival
from .registration import ENDED
from .signals import SIGNALS
from .streams import Parts

LEAD_SECONDS = 0.05  # the longest wait for a datagram: signals and other threads change things too
FOLLOW_SECONDS = 1.0
FOREVER = 1e9
log = logging.getLogger("posthaste")


class Outcome:
    """What a thread waits for."""

    __slots__ = ("agent", "done", "error")

    def __init__(self, agent: Agent) -> None:
        self.agent = agent
        self.done = False
        self.error: PosthasteError | None = None

    def settle(self, error: PosthasteError | None) -> None:
        self.error, self.done = error, True

    def result(self, timeout: float | None = None) -> None:
        """Waits until it is done, and raises its error. Raises NoAnswer after the timeout."""
        if not self.agent.wait(lambda: self.done, timeout):
            raise NoAnswer(f"not within {timeout} s")
        if self.error is not None:
            raise self.error


class Posted(Outcome):
    """The outcome of post(). A failure that the program never hears of is logged."""

    __slots__ = ("told",)

    def __init__(self, agent: Agent) -> None:
        super().__init__(agent)
        self.told = False

    def settle(self, error: PosthasteError | None) -> None:
        self.told = self.agent._owed.closing  # close() tells
        super().settle(error)

    def result(self, timeout: float | None = None) -> None:
        try:
            super().result(timeout)
        finally:
            self.told = self.done

    def __del__(self) -> None:
        if self.error is not None and not self.told:
            log.warning("a posted message was not delivered: %s", self.error)


class Agent(Base):
    """As posthaste.Agent, with methods that return when they are done.

        with posthaste.blocking.Agent("192.0.2.1") as agent:
            answer = agent.request("vision/ocr", image, timeout=2)"""

    _calling = 0  # callbacks that run; the core is in the middle of a step then

    def __enter__(self) -> Agent:
        self.open()
        return self

    def __exit__(self, _: object = None, error: object = None, *__: object) -> None:
        self._close(CLOSE_SECONDS if interrupts(error) else DELIVER_SECONDS, error is None)

    def open(self, timeout: float = OPEN_SECONDS) -> None:
        """Registers. Raises IdInUse or another Refused, NoAnswer if no router answers, or OSError
        if none has an address."""
        until = time.monotonic() + timeout
        routers = self._find_routers()
        routers.wait(timeout)
        line = self._open(routers)
        self._inbox: collections.deque[Message] = collections.deque()
        self._current: Message | None = None  # whose handler runs
        self._leader = threading.Lock()  # of the thread that serves the line for all
        self._followers: dict[threading.Event, Callable[[], object]] = {}  # the others that wait
        self._told_to_end = False
        self._closer: int | None = None  # the thread that is in close()
        self._poll = select.poll()
        self._poll.register(line.socket, select.POLLIN)
        try:
            self._await(self._begin, until - time.monotonic())
        except NoAnswer:
            raise self._give_up_opening() from None
        except BaseException:
            self._hang_up()
            raise

    def _disown(self) -> None:
        super()._disown()
        self._inbox.clear()
        self._leader = threading.Lock()
        self._followers = {}

    def close(self, timeout: float = DELIVER_SECONDS) -> None:
        """Deregisters, after messages on their way have arrived. Requests that nobody has taken
        fail at the other side.

        Waits `timeout` seconds for messages, and at most one more for the router. Raises
        Undelivered, after it has closed, for messages that no other call waits for."""
        self._close(timeout, True)

    def _close(self, timeout: float, raising: bool) -> None:
        if self._line is None:
            return
        if not self._begin_closing():
            if self._closer != threading.get_ident():  # else from a signal handler or a callback
                self._try(self._when_ended, timeout + CLOSE_SECONDS)
            return
        self._closer = threading.get_ident()
        owed, finished = self._owed, False
        try:
            self._turn_away([*iter(self._next_message, None)])
            if (current := self._current) is not None:
                current.give_up("the agent was closed")
            for start, seconds in self._closing_steps(timeout):
                self._try(start, seconds)
            finished = True
        finally:
            self._end_closing()
            owed.tell(raising and finished)

    def _next_message(self) -> Message | None:
        try:
            return self._inbox.popleft()
        except IndexError:  # also if another thread was faster
            return None

    def withdraw(self, capability: str | uuid.UUID, timeout: float = OPEN_SECONDS) -> None:
        """As Agent.withdraw() for asyncio."""
        if self._withdraw(capability):
            self._await(self._register_again, timeout)

    def providers(self, capability: str, *, unavailable: bool = False,
                  timeout: float = OPEN_SECONDS) -> list[Provider]:
        """As Agent.providers() for asyncio."""
        query = Query(capability, unavailable)
        self._await(functools.partial(self._query, query, timeout))
        return [*query.found.values()]

    def tenant_of(self, agent: uuid.UUID, *, timeout: float = OPEN_SECONDS) -> str | None:
        """As Agent.tenant_of() for asyncio."""
        query = Query("", about=agent.bytes)
        self._await(functools.partial(self._query, query, timeout))
        return query.tenant or None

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
            line.awaited_until = now + 2 * LEAD_SECONDS  # a signal handler may take longer
            try:
                if not done():  # the guard may have been faster
                    self._poll.poll(max(0.0, wait) * 1000)
                line.serve()
            finally:
                line.awaited_until = 0.0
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

    def _try(self, start: Callable[[Done], None], timeout: float) -> None:
        with contextlib.suppress(PosthasteError):
            self._await(start, timeout)

    def run(self, drain_timeout: float | None = None) -> None:
        """Serves until the program is told to end, by SIGINT or SIGTERM; then drains and closes.
        Another SIGINT raises KeyboardInterrupt. The handlers run one after the other, in this
        thread; none is begun later than `drain_timeout` seconds after draining has begun. Raises
        Closed if another host has registered the id."""
        def end() -> None:
            self._told_to_end = True

        with contextlib.ExitStack() as signals, self:  # they are handled during close(), too
            signals.enter_context(SIGNALS.calling(end))
            while not self._told_to_end:
                self.wait(lambda: self._inbox or self._told_to_end or self.state in ENDED)
                if (message := self._next_message()) is not None:
                    self._handle(message)
                elif self.state == "closed":
                    return  # by a handler or another thread
                elif self.state in ENDED:
                    raise self._ended()
            until = time.monotonic() + (FOREVER if drain_timeout is None else drain_timeout)
            with contextlib.suppress(NoAnswer):
                self._await(lambda done: self._register(done, draining=True), CLOSE_SECONDS)
            while time.monotonic() < until and (message := self._next_message()) is not None:
                self._handle(message)

    def _handle(self, message: Message) -> None:
        self._current = message
        try:
            if message.handler is None:
                message.give_up(NO_HANDLER)
            elif not message.cancelled:
                answer = message.handler(message)
                if not isinstance(answer, bytes) and isinstance(answer, Generator):
                    with contextlib.closing(answer):
                        all(self.reply_part(message, part) for part in answer)
                    answer = None
                message.settle(answer)
        except BaseException as error:
            self._failed(message, error)
            if isinstance(error, (KeyboardInterrupt, SystemExit)):
                raise
        finally:
            self._current = None
            self._release(message)

    def request(self, to: uuid.UUID | str, data: bytes = b"", *, timeout: float = 30.0,
                conversation: int | None = None, strategy: str = "sticky",
                traceparent: str | None = None, headers: Headers | None = None,
                repeat: str = "if-gone") -> Message:
        """As Agent.request() for asyncio."""
        end: list[Arrival | PosthasteError] = []
        request = self._request(destination(to, strategy, False), data, timeout, conversation,
                                end.append, traceparent, headers, repeat)
        try:
            self.wait(end.__len__)
        finally:
            if not end:
                self._forget(request)
        return self._result(end[0], to, timeout)

    def stream(self, to: uuid.UUID | str, data: bytes = b"", *, timeout: float = 30.0,
               conversation: int | None = None, strategy: str = "sticky",
               traceparent: str | None = None, headers: Headers | None = None,
               repeat: str = "if-gone") -> Generator[Message, None, None]:
        """As Agent.stream() for asyncio."""
        end: list[Arrival | PosthasteError] = []
        parts = Parts(lambda: None)
        request = self._request(destination(to, strategy, False), data, timeout, conversation,
                                end.append, traceparent, headers, repeat, parts)
        try:
            while self.wait(lambda: end or parts.waiting) and parts.waiting:
                yield self._next_part(parts)
        finally:
            self._forget(request)
        if (last := self._result(end[0], to, timeout)).data or last.headers:
            yield last

    def gather(self, capability: str, data: bytes = b"", *, timeout: float = 30.0,
               traceparent: str | None = None, headers: Headers | None = None
               ) -> dict[uuid.UUID, Message | PosthasteError]:
        """As Agent.gather() for asyncio."""
        until = time.monotonic() + timeout
        answers: dict[uuid.UUID, Arrival | PosthasteError] = {}
        with contextlib.ExitStack() as stack:
            requests = [stack.callback(self._forget, request) for request in self._ask_each(
                self.providers(capability, timeout=timeout), capability, data, until, traceparent,
                headers, answers.__setitem__)]
            self.wait(lambda: len(answers) == len(requests))
        return {agent: self._outcome(answer, agent, timeout) for agent, answer in answers.items()}

    def reply_part(self, request: Message, data: bytes) -> bool:
        """As Agent.reply_part() for asyncio."""
        request.add_part(data)
        self._await(functools.partial(self._when_parts_room, request))
        return not request.cancelled

    def _await_room(self, timeout: float, all_of: uuid.UUID | str = "") -> None:
        def must_wait() -> bool:
            return self._must_wait_for_room() or bool(all_of) and self._feed_is_full(all_of)

        if self.line.is_neglected() and not self._calling:
            self.wait(lambda: False, 0)
        if must_wait() and not self.wait(lambda: self._line is None or not must_wait(), timeout):
            raise self._no_room(timeout)

    def send(self, to: uuid.UUID | str, data: bytes, *, acknowledge: bool = False,
             timeout: float = 30.0, conversation: int | None = None, strategy: str = "sticky",
             to_all: bool = False, traceparent: str | None = None) -> None:
        """As Agent.send() for asyncio."""
        outcome = Outcome(self) if acknowledge else None
        if not acknowledge:
            self._await_room(timeout, to if to_all else "")
        self._send(to, data, done=None if outcome is None else outcome.settle, timeout=timeout,
                   conversation=conversation, strategy=strategy, to_all=to_all,
                   traceparent=traceparent)
        if outcome is not None:
            outcome.result()

    def post(self, to: uuid.UUID | str, data: bytes, *, timeout: float = 30.0,
             conversation: int | None = None) -> Outcome:
        """Sends an acknowledged message: its result() waits until it arrived. The call itself
        waits only while 64 MiB or 100 000 such messages are on their way."""
        self._await_room(timeout)
        outcome = Posted(self)
        self._send(to, data, done=outcome.settle, timeout=timeout, conversation=conversation,
                   posted=True)
        return outcome

    def receive(self, timeout: float | None = None) -> Message | None:
        """The next message; None if none came in time. For programs that do not call run(). Raises
        Closed."""
        until = None if timeout is None else time.monotonic() + timeout
        while True:
            if self.wait(lambda: self._inbox or self.state in ENDED, timeout):
                if (message := self._next_message()) is not None:
                    self._release(message)
                    if not message.cancelled:
                        return message
                elif self.state in ENDED:
                    raise self._ended()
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

    def _arrived(self, message: Message) -> None:
        self._inbox.append(message)

    def _call(self, function: Callable[..., None], *arguments: Any) -> None:
        self._calling += 1
        try:
            function(*arguments)
        finally:
            self._calling -= 1
