# SPDX-License-Identifier: BSD-3-Clause
"""Runs the handlers of one opening of an asyncio agent, in the loop's thread."""
from __future__ import annotations

import asyncio
import collections
import contextlib
import functools
import inspect
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator
from typing import Any

from .closing import CLOSE_SECONDS, Owed
from .message import Message
from .offers import Account, Cancellable

TURN_SECONDS = 0.01  # for plain handlers in a row; then the loop has its turn

Yielded = Generator[bytes, None, None] | AsyncGenerator[bytes, None]


class Handlers:
    """`keep` takes the messages that have no handler. `failed` is told of a handler's exception."""

    def __init__(self, loop: asyncio.AbstractEventLoop, most: int, owed: Owed, work: Account,
                 keep: Callable[[Message], None], failed: Callable[[Message, BaseException], None],
                 reply_part: Callable[[Message, bytes], Awaitable[bool]]) -> None:
        self.news: collections.deque[Message] = collections.deque()  # any thread adds to it
        self.tasks: dict[asyncio.Task[None], Message] = {}
        self.yielded = False  # take_news() goes on after the loop's turn
        self._queued: collections.deque[Message] = collections.deque()  # until a handler ends
        self._loop, self._most, self._owed, self._work = loop, most, owed, work
        self._keep, self._failed, self._reply_part = keep, failed, reply_part

    def others(self) -> list[asyncio.Task[None]]:
        """The handlers that run, but for the one that asks."""
        return [task for task in self.tasks if task is not asyncio.current_task()]

    def take_unbegun(self) -> list[Message]:
        return [waiting.popleft() for waiting in (self._queued, self.news)
                for _ in range(len(waiting))]

    def take_news(self) -> None:
        """Handlers run while the line is free, so that its guard can serve it if they take long."""
        if self._owed.closing or not (self.news or self._queued) or self.yielded:
            return
        until = time.monotonic() + TURN_SECONDS
        while True:
            if self._queued and len(self.tasks) < self._most:
                self._handle(self._queued.popleft())
            elif not self.news:
                return
            elif (message := self.news.popleft()).handler is None:
                self._keep(message)
            elif len(self.tasks) < self._most:
                self._handle(message)
            else:
                self._queued.append(message)
            if (self.news or self._queued) and time.monotonic() > until:
                self.yielded = True
                self._loop.call_soon(self._take_more_news)
                return

    def _pause(self) -> None:
        """The program is ending. Its loop runs again to close the agent, not to begin new work."""
        self.yielded = True
        self._loop.call_later(CLOSE_SECONDS, self._take_more_news)

    def _take_more_news(self) -> None:
        self.yielded = False
        self.take_news()

    def _release(self, message: Message) -> None:
        self._work.change(-1, -len(message.data))

    def _handle(self, message: Message) -> None:
        assert message.handler is not None
        try:
            answer: Any = None if message.cancelled else message.handler(message)
            if not isinstance(answer, bytes):
                if inspect.isgenerator(answer) or inspect.isasyncgen(answer):
                    answer = self._send_parts(message, answer)
                if inspect.isawaitable(answer):
                    self._begin_task(message, answer)
                    return
            message.settle(answer)
        except BaseException as error:
            self._failed(message, error)
            if isinstance(error, (KeyboardInterrupt, SystemExit)):
                self._release(message)
                self._pause()
                raise
        self._release(message)

    def _begin_task(self, message: Message, answer: Awaitable[Any]) -> None:
        task = self._loop.create_task(self._finish(message, answer))
        self.tasks[task] = message
        task.add_done_callback(functools.partial(self._ended, answer))
        if isinstance(message.handler, Cancellable) and (job := message.arrival.job) is not None:
            job.on_cancel = functools.partial(self._cancel, task)
            if (remaining := message.remaining) is not None:
                timer = self._loop.call_later(remaining, task.cancel)
                task.add_done_callback(lambda _: timer.cancel())

    def _cancel(self, task: asyncio.Task[None]) -> None:
        """Any thread."""
        with contextlib.suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(task.cancel)

    async def _send_parts(self, message: Message, parts: Yielded) -> None:
        async with contextlib.aclosing(as_async(parts)) as each:
            async for part in each:
                if not await self._reply_part(message, part):
                    return
                await next_turn()  # a generator that never waits must not stop the loop

    async def _finish(self, message: Message, answer: Awaitable[Any]) -> None:
        try:
            message.settle(await answer)
        except asyncio.CancelledError:
            raise  # _ended() answers
        except BaseException as error:
            self._failed(message, error)
            if isinstance(error, (KeyboardInterrupt, SystemExit)):
                self._pause()
                raise

    def _ended(self, answer: Awaitable[Any], task: asyncio.Task[None]) -> None:
        """Also called for a task that was cancelled before it began."""
        message = self.tasks.pop(task)
        if task.cancelled():
            if inspect.iscoroutine(answer):
                answer.close()
            message.give_up("the agent was closed" if self._owed.closing else
                            "CancelledError: the handler was cancelled")
        self._release(message)
        self.take_news()


async def next_turn() -> None:
    """Lets the loop run what is ready."""
    loop = asyncio.get_running_loop()
    turn = loop.create_future()
    loop.call_soon(lambda: None if turn.done() else turn.set_result(None))
    await turn


def as_async(parts: Yielded) -> AsyncGenerator[bytes, None]:
    async def each(plain: Generator[bytes, None, None]) -> AsyncGenerator[bytes, None]:
        with contextlib.closing(plain):
            for part in plain:
                yield part

    return each(parts) if isinstance(parts, Generator) else parts
