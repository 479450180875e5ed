# SPDX-License-Identifier: BSD-3-Clause
"""An agent for asyncio programs."""
from __future__ import annotations

import asyncio
import collections
import contextlib
import inspect
import logging
import signal
import threading
import time
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any

from .base import Base, Message
from .errors import Closed, NoAnswer, PosthasteError
from .receiving import Arrival
from .registration import ENDED
from .sending import Done

OPEN_SECONDS, CLOSE_SECONDS = 10.0, 1.0
TIMER_SECONDS_MAX = 0.2
log = logging.getLogger("posthaste")


class Agent(Base):
    """An agent that is registered while it is open.

        async with Agent("192.0.2.1") as agent:
            answer = await agent.request("vision/ocr", image, timeout=2)

    routers: their addresses; the first that answers is taken, and another one if it is lost.
    key_file: has the agent's key, and is created if it is missing; by default the key is a new one
    in memory. id: a UUID; by default that of the key file, or a new one.
    secret_file: has the tenant's secret, and is read for each registration. IdentityError is raised
    if one of the three cannot be used.
    name: for operators. lease: seconds; by default the router's.
    port: UDP port of the routers; by default 4747. mtu: bytes of the longest frame that the network
    carries, with its IP header.
    on_state: called with "registered"; "lost" while no router answers; "refused", or "taken" if
    another host has registered the id, with the reason; and "closed". It must return soon.
    on_conflict: called with the router's text, at most once a second, if another process claims the
    id without the key; by default a warning is logged. The agent stays registered."""

    _loop: asyncio.AbstractEventLoop

    async def __aenter__(self) -> Agent:
        await self.open()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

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
        self._messages: asyncio.Queue[Message | None] = asyncio.Queue()  # None: no more will come
        self._tasks: dict[asyncio.Task[None], Message] = {}
        self._news: collections.deque[Arrival] = collections.deque()
        line.plan = self._plan
        self._loop.add_reader(line.socket, self._serve)
        try:
            self._when(ENDED, lambda error: self._call(self._messages.put_nowait, None))
            await self._wait(self._begin, until - time.monotonic())
        except asyncio.TimeoutError:
            self._hang_up()
            raise NoAnswer(f"no answer from {', '.join(self._routers)}") from None
        except BaseException:
            self._hang_up()
            raise

    async def _wait(self, start: Callable[[Done], None], timeout: float | None = None) -> None:
        """Starts something and waits until it is done. Raises its error."""
        future = self._loop.create_future()

        def done(error: PosthasteError | None) -> None:
            if not future.done():
                future.set_result(None) if error is None else future.set_exception(error)

        start(lambda error: self._call(done, error))
        await asyncio.wait_for(future, timeout)

    def _plan(self, due: float | None) -> None:
        """Has the loop serve the line at this time, or before. Other threads leave it to the line's
        guard. So do distant times, such as those of heartbeats: the guard takes them in batches."""
        if threading.get_ident() != self._thread or due is None or \
                self._timer is not None and self._timer.when() <= due or \
                due > time.monotonic() + TIMER_SECONDS_MAX:
            return
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._loop.call_at(due, self._on_time)

    def _on_time(self) -> None:
        self._timer = None
        self._serve()
        if self._line is not None:
            self._plan(self._line.due)

    def _serve(self) -> None:
        if self._line is not None:
            self._line.serve()
            self._take_news()

    def _disown(self) -> None:
        """The loop is left alone: parent and child share its list of sockets in the kernel."""
        super()._disown()
        self._messages = asyncio.Queue()
        self._news.clear()

    def _hang_up(self) -> None:
        if self._line is not None:
            self._loop.remove_reader(self._line.socket)
        super()._hang_up()
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    async def close(self) -> None:
        """Ends the handlers, deregisters after messages on their way have arrived, and closes the
        socket. Requests that have no answer fail at the other side."""
        if self._line is None:
            return
        running = self._others()
        waiting = [self._messages.get_nowait() for _ in range(self._messages.qsize())]
        try:
            for task in running:
                task.cancel()
            if running:
                await asyncio.wait(running, timeout=CLOSE_SECONDS)
            for message in (*running.values(), *waiting):
                if message is not None:
                    message.give_up("the agent was closed")
            for start in (self._when_sent, lambda done: self._when_room(done, 1), self._deregister):
                with contextlib.suppress(asyncio.TimeoutError, Closed):
                    await self._wait(start, CLOSE_SECONDS)
        finally:
            self._hang_up()

    def _others(self) -> dict[asyncio.Task[None], Message]:
        """The handlers that run, but for the one that asks."""
        return {task: message for task, message in self._tasks.items()
                if task is not asyncio.current_task()}

    async def drain(self, timeout: float = 30.0) -> None:
        """Takes no new conversations, and waits until the handlers and their answers are done."""
        until = self._loop.time() + timeout
        with contextlib.suppress(asyncio.TimeoutError):
            await self._wait(lambda done: self._register(done, draining=True), timeout)
            while (running := self._others()) and (left := until - self._loop.time()) > 0:
                await asyncio.wait(running, timeout=left)
            await self._wait(self._when_sent, max(0.0, until - self._loop.time()))

    async def run(self) -> None:
        """Serves until the program is told to end, by SIGINT or SIGTERM; then drains and closes.
        Raises Closed if another host has registered the id."""
        async with self:
            await self.told_to_end()
            if self.state not in ENDED:
                await self.drain()

    async def told_to_end(self) -> None:
        """Waits for SIGINT or SIGTERM, or until the agent is closed. Raises Closed if another host
        has registered the id."""
        def start(done: Done) -> None:
            for number in signals:
                self._loop.add_signal_handler(number, done, None)
            self._when(ENDED, lambda error: done(
                None if self.state == "closed" else Closed(f"the agent's id is {self.state}")))

        signals = signal.SIGINT, signal.SIGTERM
        try:
            await self._wait(start)
        finally:
            for number in signals:
                self._loop.remove_signal_handler(number)

    async def request(self, to: uuid.UUID | str, data: bytes = b"", *, timeout: float = 30.0,
                      conversation: int | None = None, strategy: str = "sticky",
                      traceparent: str | None = None) -> Message:
        """Asks an agent, or one that has a capability, and returns the answer.

        Each request is a conversation of its own, unless `conversation` is given: those of one
        conversation go to the same provider. strategy: "sticky", "priority", "weighted" or
        "least-loaded"; how routers choose the provider. Raises NoProvider, UnknownAgent, Refused;
        Failed if the other side's handler failed; NoAnswer after `timeout` seconds; Closed.

        traceparent: a W3C trace context for the receiver. If it is sampled, `posthastectl trace`
        follows the message over all routers."""
        future = self._loop.create_future()

        def answered(answer: Arrival | PosthasteError) -> None:
            if not future.done():
                future.set_result(answer)

        key = self._request(to, data, timeout, conversation, strategy,
                            lambda answer: self._call(answered, answer), traceparent)
        timer = self._loop.call_later(timeout, answered, NoAnswer(f"no answer from {to} in "
                                                                  f"{timeout} s"))
        try:
            answer = await future
        finally:
            timer.cancel()
            if future.cancelled() or isinstance(future.result(), NoAnswer):
                self._forget(key)
        return self._result(answer)

    async def send(self, to: uuid.UUID | str, data: bytes, *, acknowledge: bool = False,
                   timeout: float = 30.0, conversation: int | None = None,
                   strategy: str = "sticky", to_all: bool = False,
                   traceparent: str | None = None) -> None:
        """Sends a message without an answer.

        acknowledge: returns when the receiver has it, and sends it again until then. Otherwise a
        message that fits one datagram is sent once. to_all: to all that have the capability; such a
        message must fit one datagram and cannot be acknowledged. The others as for request()."""
        def start(done: Done | None) -> None:
            self._send(to, data, done=done, timeout=timeout, conversation=conversation,
                       strategy=strategy, to_all=to_all, traceparent=traceparent)

        if acknowledge:
            await self._wait(start)
            return
        until = time.monotonic() + timeout
        while self._must_wait_for_room():
            try:
                await self._wait(self._when_room, until - time.monotonic())
            except asyncio.TimeoutError:
                raise NoAnswer(f"not sent: the socket was full for {timeout} s") from None
        start(None)

    async def receive(self, timeout: float | None = None) -> Message | None:
        """The next message that no handler takes; None if none came in time. Raises Closed."""
        if self._messages.empty():
            self.line.serve()
            self._take_news()
        try:
            message = await asyncio.wait_for(self._messages.get(), timeout) \
                if self._messages.empty() else self._messages.get_nowait()
        except asyncio.TimeoutError:
            return None
        if message is None:
            self._messages.put_nowait(None)  # for other tasks that wait
            raise Closed(f"the agent is {self.state}")
        self._taken(message.arrival)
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
            with contextlib.suppress(RuntimeError):  # the loop is closed
                self._loop.call_soon_threadsafe(function, *arguments)

    def _arrived(self, arrival: Arrival) -> None:
        self._news.append(arrival)
        if threading.get_ident() != self._thread:
            self._call(self._take_news)

    def _take_news(self) -> None:
        """Handlers run while the line is free, so that its guard can serve it if they take long."""
        while self._news:
            self._take(self._news.popleft())

    def _take(self, arrival: Arrival) -> None:
        capability, handler = self._capability_of(arrival)
        message = Message(self, arrival, capability)
        if handler is None:
            self._messages.put_nowait(message)
            return
        self._taken(arrival)
        try:
            answer = handler(message)
            if inspect.isawaitable(answer):
                task = self._loop.create_task(self._finish(message, answer))
                self._tasks[task] = message
                task.add_done_callback(self._tasks.pop)
            else:
                message.settle(answer)
        except Exception as error:
            self._failed(message, error)

    async def _finish(self, message: Message, answer: Awaitable[Any]) -> None:
        self._running += 1
        try:
            message.settle(await answer)
        except Exception as error:
            self._failed(message, error)
        finally:
            self._running -= 1

    def _failed(self, message: Message, error: Exception) -> None:
        if self._line is not None:  # the handler may have closed the agent
            log.error("the handler of %s failed", message.capability, exc_info=error)
            message.give_up(f"{type(error).__name__}: {error}")
