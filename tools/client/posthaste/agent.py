# SPDX-License-Identifier: BSD-3-Clause
"""An agent for asyncio programs."""
from __future__ import annotations

import asyncio
import contextlib
import functools
import threading
import time
import uuid
from collections.abc import AsyncGenerator, AsyncIterator, Callable
from typing import Any

from .base import NO_HANDLER, Base, destination
from .closing import CLOSE_SECONDS, DELIVER_SECONDS, interrupts
from .delivery import Done
from .errors import Closed, NoAnswer, PosthasteError
from .handlers import Handlers, next_turn
from .headers import Headers
from .message import Message
from .queries import Provider, Query
from .receiving import Arrival
from .registration import ENDED
from .signals import SIGNALS
from .streams import Parts

OPEN_SECONDS = 10.0
TIMER_SECONDS_MAX = 0.2
RECEIVE_SECONDS = 1.0  # for the first receive() beside run(); then requests need a handler


class Agent(Base):
    """An agent that is registered while it is open.

        async with Agent("192.0.2.1") as agent:
            answer = await agent.request("vision/ocr", image, timeout=2)

    routers: HOST or HOST:PORT; the first that answers is taken, and another one if it is lost.
    key_file: has the agent's key, and is created if it is missing; by default the key is a new one
    in memory. id: a UUID; by default that of the key file, or a new one.
    secret_file: has the tenant's secret, and is read for each registration. IdentityError is raised
    if one of the three cannot be used.
    name: for operators. lease: seconds; by default the router's.
    port: UDP port of the routers; by default 4747. mtu: bytes of the longest frame that the network
    carries, with its IP header.
    on_state: called with "registered"; "lost", with the reason, while no router has the agent;
    "refused" if it cannot open or another key has its id, or "taken" if another process has, with
    the reason; and "closed". "registered" with an error says that the router has refused a new
    capability, which is withdrawn. It must return soon.
    on_conflict: called with the router's text, at most once a second, if another process claims the
    id without the key; by default a warning is logged. The agent stays registered.
    on_missed: called with a Missed when messages to all providers will not reach this agent, also
    if no message follows them. It must return soon. `missed` counts all of them.
    handlers_max: async handlers that run at a time; further messages wait."""

    _loop: asyncio.AbstractEventLoop

    async def __aenter__(self) -> Agent:
        await self.open()
        return self

    async def __aexit__(self, _: object = None, error: object = None, *__: object) -> None:
        await self._close(CLOSE_SECONDS if interrupts(error) else DELIVER_SECONDS, error is None)

    async def open(self, timeout: float = OPEN_SECONDS) -> None:
        """Registers. Raises IdInUse or another Refused, NoAnswer if no router answers, or OSError
        if none has an address."""
        until = time.monotonic() + timeout
        routers = self._find_routers()
        if routers.named:
            await asyncio.to_thread(routers.wait, timeout)
        line = self._open(routers)
        self._loop = asyncio.get_running_loop()
        self._thread = threading.get_ident()
        self._timer: asyncio.TimerHandle | None = None
        self._planning = False  # the guard has asked the loop to set its timer
        self._messages: asyncio.Queue[Message | None] = asyncio.Queue()  # None: no more will come
        self._handlers = Handlers(self._loop, self._handlers_max, self._owed, self._work,
                                  self._keep, self._failed, self.reply_part)
        self._receives = False  # the program has called receive()
        self._handlers_only = False  # and is not expected to
        line.plan = self._plan
        self._loop.add_reader(line.socket, self._serve)
        try:
            self._when(ENDED, lambda error: self._call(self._messages.put_nowait, None))
            await self._wait(self._begin, until - time.monotonic())
        except asyncio.TimeoutError:
            raise self._give_up_opening() from None
        except BaseException:
            self._hang_up()
            raise

    async def _wait(self, start: Callable[[Done], None], timeout: float | None = None) -> None:
        """Starts something and waits until it is done. Raises its error."""
        future = asyncio.get_running_loop().create_future()

        def done(error: PosthasteError | None) -> None:
            if not future.done():
                future.set_result(None) if error is None else future.set_exception(error)

        start(lambda error: self._call(done, error))
        await asyncio.wait_for(future, timeout)

    async def _try(self, start: Callable[[Done], None], timeout: float) -> None:
        with contextlib.suppress(asyncio.TimeoutError, PosthasteError):
            await self._wait(start, timeout)

    def _plan(self, due: float | None) -> None:
        """Has the loop serve the line at this time, or before. An idle agent leaves distant times,
        such as those of heartbeats, to the line's guard, which takes them in batches."""
        if due is None or self._line is None or \
                self._timer is not None and self._timer.when() <= due:
            return
        busy = self._line.is_busy()
        if threading.get_ident() != self._thread:
            if busy and not self._planning:
                self._planning = True
                self._call_soon(self._plan_again)
            return
        if not busy and due > time.monotonic() + TIMER_SECONDS_MAX:
            return
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._loop.call_at(due, self._on_time)

    def _on_time(self) -> None:
        self._timer = None
        self._serve()
        self._plan_again()

    def _plan_again(self) -> None:
        self._planning = False
        if self._line is not None:
            self._plan(self._line.due)

    def _serve(self) -> None:
        if self._line is not None:
            self._line.serve(polled=True)
            self._handlers.take_news()

    def _disown(self) -> None:
        """The loop is left alone: parent and child share its list of sockets in the kernel."""
        super()._disown()
        self._messages = asyncio.Queue()
        self._handlers.take_unbegun()

    def _hang_up(self) -> None:
        if self._line is not None:
            self._loop.remove_reader(self._line.socket)
        super()._hang_up()
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    async def close(self, timeout: float = DELIVER_SECONDS) -> None:
        """Ends the handlers, deregisters after messages on their way have arrived, and closes the
        socket. Requests that have no answer fail at the other side.

        Waits `timeout` seconds for messages, and at most two more for the handlers and the router.
        Raises Undelivered, after it has closed, for messages that no other call waits for."""
        await self._close(timeout, True)

    async def _close(self, timeout: float, raising: bool) -> None:
        if self._line is None:
            return
        if not self._begin_closing():
            await self._try(self._when_ended, timeout + 2 * CLOSE_SECONDS)
            return
        owed, finished = self._owed, False
        try:
            self._turn_away(self._unbegun())
            unfinished = [*self._handlers.tasks.values()]
            if running := self._handlers.others():
                for task in running:
                    task.cancel()
                await asyncio.wait(running, timeout=CLOSE_SECONDS)
            for message in unfinished:
                message.give_up("the agent was closed")
            for start, seconds in self._closing_steps(timeout):
                await self._try(start, seconds)
            finished = True
        finally:
            self._end_closing()
            owed.tell(raising and finished)

    def _unbegun(self) -> list[Message]:
        """Takes the messages that wait for the program."""
        unread = [self._messages.get_nowait() for _ in range(self._messages.qsize())]
        if None in unread:
            self._messages.put_nowait(None)
        return [*filter(None, unread), *self._handlers.take_unbegun()]

    async def drain(self, timeout: float = 30.0) -> None:
        """Takes no new conversations, and waits until the handlers and their answers are done."""
        until = self._loop.time() + timeout
        with contextlib.suppress(asyncio.TimeoutError):
            await self._wait(lambda done: self._register(done, draining=True), timeout)
            while (left := until - self._loop.time()) > 0 and not self._owed.closing:
                self._handlers.take_news()
                if running := self._handlers.others():
                    await asyncio.wait(running, timeout=left)
                elif self._handlers.news or self._handlers.yielded:
                    await next_turn()
                else:
                    break
            await self._wait(self._when_sent, max(0.0, until - self._loop.time()))

    async def run(self, drain_timeout: float = 30.0) -> None:
        """Serves until the program is told to end, by SIGINT or SIGTERM; then drains and closes.
        Another SIGINT interrupts this. Raises Closed if another host has registered the id."""
        async with self:
            await self.told_to_end()
            if self.state not in ENDED and not self._owed.closing:
                await self.drain(drain_timeout)

    async def told_to_end(self) -> None:
        """Waits for SIGINT or SIGTERM, or until the agent is closed. Raises Closed if another host
        has registered the id. Meanwhile requests without a handler fail, unless the program uses
        receive()."""
        def start(done: Done) -> None:
            self._when(ENDED, lambda error: done(
                None if self.state == "closed" else self._ended()))
            stack.enter_context(SIGNALS.calling(lambda: self._call_soon(done, None)))
            stack.callback(self._loop.call_later(RECEIVE_SECONDS, self._expect_no_receive).cancel)

        with contextlib.ExitStack() as stack:
            await self._wait(start)
        self._handlers_only = False

    def _expect_no_receive(self) -> None:
        if not self._receives and self.state not in ENDED:
            self._handlers_only = True
            for message in [self._messages.get_nowait() for _ in range(self._messages.qsize())]:
                if message is not None:
                    self._keep(message)

    async def withdraw(self, capability: str | uuid.UUID, timeout: float = OPEN_SECONDS) -> None:
        """Ends one serve(), and returns when the router knows. Messages that have arrived are still
        handled. Raises ValueError if it is not offered. After NoAnswer it is withdrawn all the
        same, as soon as a router answers."""
        if self._withdraw(capability):
            try:
                await self._wait(self._register_again, timeout)
            except asyncio.TimeoutError:
                raise NoAnswer(f"no answer from the router in {timeout} s") from None

    async def providers(self, capability: str, *, unavailable: bool = False,
                        timeout: float = OPEN_SECONDS) -> list[Provider]:
        """The agents that have a capability and may get messages now. unavailable: also those that
        are draining, stopped or at a dead router. Raises NoAnswer, Refused, Closed."""
        query = Query(capability, unavailable)
        await self._wait(functools.partial(self._query, query, timeout))
        return [*query.found.values()]

    async def tenant_of(self, agent: uuid.UUID, *, timeout: float = OPEN_SECONDS) -> str | None:
        """The tenant of an agent, such as a message's `source`, as the router knows it now. None:
        it has none. No sender can influence this. Raises UnknownAgent, NoAnswer, Closed; Refused
        if the router is too old."""
        query = Query("", about=agent.bytes)
        await self._wait(functools.partial(self._query, query, timeout))
        return query.tenant or None

    async def request(self, to: uuid.UUID | str, data: bytes = b"", *, timeout: float = 30.0,
                      conversation: int | None = None, strategy: str = "sticky",
                      traceparent: str | None = None, headers: Headers | None = None,
                      repeat: str = "if-gone") -> Message:
        """Asks an agent, or one that has a capability, and returns the answer.

        Each request is a conversation of its own, unless `conversation` is given: those of one
        conversation go to the same provider, in order. strategy: "sticky", "priority", "weighted"
        or "least-loaded"; how routers choose the provider. Raises NoProvider, UnknownAgent,
        Refused; Failed if the other side's handler failed; NoAnswer after `timeout` seconds; Gone;
        Closed. The provider learns of the timeout, and of a cancellation of this call.

        repeat: when a request that a provider may have begun goes to another one: "never",
        "if-gone", or "if-silent" for 2 s.
        headers: text for the provider's `message.headers`.
        traceparent: a W3C trace context for the receiver. If it is sampled, `posthastectl trace`
        follows the message over all routers."""
        future = asyncio.get_running_loop().create_future()

        def answered(answer: Arrival | PosthasteError) -> None:
            if not future.done():
                future.set_result(answer)

        request = self._request(destination(to, strategy, False), data, timeout, conversation,
                                lambda answer: self._call(answered, answer), traceparent, headers,
                                repeat)
        try:
            answer = await future
        except BaseException:
            self._forget(request)
            raise
        return self._result(answer, to, timeout)

    async def stream(self, to: uuid.UUID | str, data: bytes = b"", *, timeout: float = 30.0,
                     conversation: int | None = None, strategy: str = "sticky",
                     traceparent: str | None = None, headers: Headers | None = None,
                     repeat: str = "if-gone") -> AsyncGenerator[Message, None]:
        """As request(), but yields the parts of the answer as they come. The provider waits while
        they are not taken. `timeout` is for all of them. Closing the generator cancels the request.
        After its first part a request is not repeated."""
        news = asyncio.Event()
        end: list[Arrival | PosthasteError] = []

        def answered(answer: Arrival | PosthasteError) -> None:
            end.append(answer)
            self._call(news.set)

        parts = Parts(lambda: self._call(news.set))
        request = self._request(destination(to, strategy, False), data, timeout, conversation,
                                answered, traceparent, headers, repeat, parts)
        try:
            while not end or parts.waiting:
                if parts.waiting:
                    yield self._next_part(parts)
                else:
                    await news.wait()
                    news.clear()
        finally:
            self._forget(request)
        if (last := self._result(end[0], to, timeout)).data or last.headers:
            yield last

    async def gather(self, capability: str, data: bytes = b"", *, timeout: float = 30.0,
                     traceparent: str | None = None, headers: Headers | None = None
                     ) -> dict[uuid.UUID, Message | PosthasteError]:
        """Asks each of providers(), and returns its answer or its error by the timeout."""
        until = time.monotonic() + timeout
        providers = await self.providers(capability, timeout=timeout)
        answers: asyncio.Queue[tuple[uuid.UUID, Arrival | PosthasteError]] = asyncio.Queue()
        with contextlib.ExitStack() as stack:
            requests = [stack.callback(self._forget, request) for request in self._ask_each(
                providers, capability, data, until, traceparent, headers,
                lambda *answer: self._call(answers.put_nowait, answer))]
            ended = [await answers.get() for _ in requests]
        return {agent: self._outcome(answer, agent, timeout) for agent, answer in ended}

    async def reply_part(self, request: Message, data: bytes) -> bool:
        """Sends a part of the answer; `request.reply()` ends it. Waits while the caller is behind.
        False: the caller waits no longer."""
        request.add_part(data)
        await self._wait(functools.partial(self._when_parts_room, request))
        return not request.cancelled

    async def send(self, to: uuid.UUID | str, data: bytes, *, acknowledge: bool = False,
                   timeout: float = 30.0, conversation: int | None = None,
                   strategy: str = "sticky", to_all: bool = False,
                   traceparent: str | None = None) -> None:
        """Sends a message without an answer.

        acknowledge: returns when the receiver has it, and sends it again until then; raises
        NoAnswer after `timeout` seconds. Otherwise a message that fits one datagram is sent once.
        to_all: to all that have the capability, without `acknowledge`. Those that keep up get the
        messages once and in order; the call waits while 4 MiB wait for them.
        The others as for request()."""
        def start(done: Done | None) -> None:
            self._send(to, data, done=done, timeout=timeout, conversation=conversation,
                       strategy=strategy, to_all=to_all, traceparent=traceparent)

        if acknowledge:
            await self._wait(start)
            return
        if self.line.is_neglected():
            self.line.serve()
            self._loop.call_soon(self._handlers.take_news)
        until = time.monotonic() + timeout
        while (full := to_all and self._feed_is_full(to)) or self._must_wait_for_room():
            try:
                await self._wait(
                    lambda done: self._when_feed_room(to, done) if full else self._when_room(done),
                    until - time.monotonic())
            except asyncio.TimeoutError:
                raise self._no_room(timeout) from None
        start(None)

    async def receive(self, timeout: float | None = None) -> Message | None:
        """The next message that no handler takes; None if none came in time. Raises Closed."""
        self._receives, self._handlers_only = True, False
        if self._messages.empty():
            self.line.serve()
            self._handlers.take_news()
        until = None if timeout is None else time.monotonic() + timeout
        while True:
            try:
                message = self._messages.get_nowait() if not self._messages.empty() else \
                    await asyncio.wait_for(self._messages.get(), until and until - time.monotonic())
            except asyncio.TimeoutError:
                return None
            if message is None:
                self._messages.put_nowait(None)  # for other tasks that wait
                raise Closed(f"the agent is {self.state}")
            self._release(message)
            if not message.cancelled:
                return message

    async def __aiter__(self) -> AsyncIterator[Message]:
        """All messages until the program closes the agent."""
        try:
            while (message := await self.receive()) is not None:
                yield message
        except Closed:
            if self.state != "closed":
                raise

    # What the line calls, in the loop's thread or in its guard.

    def _call(self, function: Callable[..., None], *arguments: Any) -> None:
        if threading.get_ident() == self._thread:
            function(*arguments)
        else:
            self._call_soon(function, *arguments)

    def _call_soon(self, function: Callable[..., object], *arguments: Any) -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(function, *arguments)

    def _arrived(self, message: Message) -> None:
        self._handlers.news.append(message)
        if threading.get_ident() != self._thread:
            self._call_soon(self._handlers.take_news)

    def _keep(self, message: Message) -> None:
        """For receive()."""
        if self._handlers_only and message.wants_reply:
            self._release(message)
            message.give_up(NO_HANDLER)
        else:
            self._messages.put_nowait(message)
