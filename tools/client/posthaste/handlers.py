# SPDX-License-Identifier: BSD-3-Clause
"""Runs the handlers of one opening of an asyncio agent, in the loop's thread."""
from __future__ import annotations

import asyncio
import collections
import concurrent.futures
import contextlib
import contextvars
import functools
import inspect
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator
from typing import Any, cast

from . import native, tracing
from .closing import CLOSE_SECONDS, Losses
from .connection import Connection
from .message import WAS_CANCELLED, WAS_CLOSED, Message
from .native import HANDLED
from .offers import Cancellable

TURN_SECONDS = 0.01  # for plain handlers in a row; then the loop has its turn
SLICE_SECONDS = 0.0005  # the same for a generator, and for plain handlers beside tasks
TURN_TASKS = 64  # that begin in a row; their answers must count before more begin
FRESH_SECONDS = 0.001  # the core learns of a cancellation no sooner while handlers run

Yielded = Generator[bytes, None, None] | AsyncGenerator[bytes, None]


class Handlers:
    """`keep` takes the messages that have no handler. `failed` is told of a handler's exception."""

    def __init__(self, loop: asyncio.AbstractEventLoop, connection: Connection,
                 slots: int, threads: int, ordered: bool, losses: Losses,
                 keep: Callable[[Message], None],
                 failed: Callable[[Message, BaseException], None],
                 reply_part: Callable[[Message, bytes], Awaitable[bool]]) -> None:
        self.news = connection.messages[HANDLED]
        self.tasks: dict[asyncio.Task[None], Message] = {}
        self.yielded = False  # take_news() goes on after the loop's turn
        self._unbegun: set[Message] = set()  # whose tasks have not had their first step
        self._producing: set[Message] = set()  # whose generators work on a part, or wait for one
        self._behind = asyncio.Lock()  # generators whose callers are behind share one slice a turn
        self._loop, self._connection, self._losses = loop, connection, losses
        self._pool = concurrent.futures.ThreadPoolExecutor(threads, "posthaste generator") \
            if threads else None
        self._keep, self._failed, self._reply_part = keep, failed, reply_part
        self._new_context = connection.callbacks.context.copy
        self._slots, self._ordered = slots, ordered
        # With `ordered`: by conversation whose handler runs, the messages behind it.
        self._queued: dict[bytes, collections.deque[Message]] = {}

    def others(self) -> list[asyncio.Task[None]]:
        """The handlers that run, but for the one that asks."""
        current = asyncio.current_task(self._loop)
        return [task for task in self.tasks if task is not current]

    def count_unfinished(self) -> int:
        """Of the other handlers. Those that have answered, or were never begun, do not count."""
        return sum(not (task.done() and not task.cancelled() or self.tasks[task].answered)
                   for task in self.others())

    def take_unbegun(self) -> list[Message]:
        """The messages of the tasks that have run no code of the program. Cancel these tasks."""
        messages = [each for each in self.tasks.values() if each in self._unbegun and
                    (inspect.iscoroutinefunction(each.handler) or
                     inspect.isasyncgenfunction(each.handler))]
        for message in messages:
            message.answered = True
        while self._queued:
            messages += self._queued.popitem()[1]
        return messages

    def take_news(self, just_taken: bool = False) -> None:
        """Begins the handlers of the messages that have arrived. just_taken: the core has just
        found that the callers of the news still wait."""
        if self._losses.closing or self.yielded:
            return
        news, tasks, new_context, clock = self.news, 0, self._new_context, time.monotonic
        ordered = self._ordered
        # The core counts a publication once, but it may have several handlers.
        tasks_max = min(TURN_TASKS, self._slots - len(self.tasks))
        now = clock()
        fresh_until = now + FRESH_SECONDS if just_taken else 0.0
        until = now + (SLICE_SECONDS if self.tasks else TURN_SECONDS)
        while now <= until and tasks < tasks_max:
            if not news:
                if not self._connection.fetch(HANDLED):
                    if not self._connection.has_messages(HANDLED):
                        return
                    break
                fresh_until = now + FRESH_SECONDS
            if (message := news.popleft()).handler is None:
                self._keep(message)
            elif not (self._handle_in_order(message) if ordered else
                      self._handle(message, now < fresh_until, new_context())):
                tasks += 1
            now = clock()
        if len(self.tasks) < self._slots:  # else _ended() goes on
            self.yielded = True
            self._loop.call_soon(self._take_more_news)

    def _pause(self) -> None:
        """The program is ending. Its loop runs again to close the agent, not to begin new work."""
        self.yielded = True
        self._loop.call_later(CLOSE_SECONDS, self._take_more_news)

    def _take_more_news(self) -> None:
        self.yielded = False
        self.take_news()

    def close(self) -> None:
        if self._pool is not None:
            self._pool.shutdown(wait=False)

    def _handle_in_order(self, message: Message) -> bool:
        """Like _handle(), but queues the message while its conversation is busy."""
        if message._held:  # it was queued, and is next
            message._release(native.HOLD_QUEUED)
        elif (queue := self._queued.get(message._key[:24])) is not None:
            message._hold(native.HOLD_QUEUED)
            queue.append(message)
            return True
        else:
            self._queued[message._key[:24]] = collections.deque()
        if is_done := self._handle(message, False, self._new_context()):
            self._resume(message._key[:24])
        return is_done

    def _resume(self, conversation: bytes) -> None:
        if queue := self._queued.get(conversation):
            self.news.appendleft(queue.popleft())
        else:
            self._queued.pop(conversation, None)

    def _handle(self, message: Message, is_fresh: bool, context: contextvars.Context) -> bool:
        """False: a task goes on with it."""
        handler: Any = message.handler
        if not is_fresh and message.cancelled:
            message._skip()
            return True
        if traceparent := message.traceparent:
            message._trace_key = context.run(tracing.begin_handler, traceparent)
        try:
            answer = context.run(handler, message)
            if answer is not None and type(answer) is not bytes:
                if inspect.isgenerator(answer) or inspect.isasyncgen(answer):
                    sending = self._send_parts(message, cast(Yielded, answer))
                    context.run(self._begin_task, message, sending, True)
                    return False
                if inspect.isawaitable(answer):
                    context.run(self._begin_task, message, answer, False)
                    return False
            if message.wants_reply and not message.answered:
                message.reply(b"" if answer is None else answer)
        except BaseException as error:
            context.run(self._failed, message, error)
            if isinstance(error, (KeyboardInterrupt, SystemExit)):
                tracing.end_handler(message._trace_key)
                self._pause()
                raise
        if traceparent:
            tracing.end_handler(message._trace_key)
        return True

    def _begin_task(self, message: Message, answer: Awaitable[Any], in_parts: bool) -> None:
        message._hold(HANDLED)
        self._unbegun.add(message)
        task = self._loop.create_task(self._finish(message, answer))
        self.tasks[task] = message
        task.add_done_callback(functools.partial(self._ended, answer))
        if (in_parts or isinstance(message.handler, Cancellable)) and message.wants_reply:
            is_stopped = False

            def stop() -> None:
                """Between two parts a generator is closed instead. Neither that nor the cleanup
                after a cancellation may be cut short, since the handler would lose its slot."""
                nonlocal is_stopped
                if not is_stopped and (not in_parts or message in self._producing):
                    is_stopped = True
                    task.cancel()
            self._watch(message, task, stop)
            if (remaining := message.remaining) is not None:
                timer = self._loop.call_later(remaining, stop)
                task.add_done_callback(lambda _: timer.cancel())

    def _watch(self, message: Message, task: asyncio.Task[None], stop: Callable[[], None]) -> None:
        """Calls stop() when the caller gives up."""
        if not task.done() and not message.answered and not message._connection.when_job_changes(
                native.WATCH, message, lambda: self._watch(message, task, stop)):
            with contextlib.suppress(RuntimeError):  # the loop is closed
                self._loop.call_soon(stop)

    async def _send_parts(self, message: Message, parts: Yielded) -> None:
        async with contextlib.aclosing(self._as_async(parts)) as each:
            until = 0.0
            while not message.cancelled:
                self._producing.add(message)
                try:
                    part = await anext(each)
                except StopAsyncIteration:
                    return
                finally:
                    self._producing.discard(message)
                await self._reply_part(message, part)
                if time.monotonic() >= until:  # one that never waits must not stop the loop
                    if message._is_behind:
                        async with self._behind:
                            await next_turn()
                    else:
                        await next_turn()
                    until = time.monotonic() + SLICE_SECONDS

    def _as_async(self, parts: Yielded) -> AsyncGenerator[bytes, None]:
        if not isinstance(parts, Generator):
            return parts
        return in_loop(parts) if self._pool is None else in_threads(parts, self._pool, self._losses)

    async def _finish(self, message: Message, answer: Awaitable[Any]) -> None:
        self._unbegun.discard(message)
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
        if message._trace_key:
            tracing.end_handler(message._trace_key)
        message._connection.forget_job(message)
        if task.cancelled():
            if inspect.iscoroutine(answer):
                answer.close()
            # As when asyncio.run() ends. A request's caller is told, and close() counts its own.
            self._losses.cancelled += not (message.wants_reply or self._losses.closing)
            message.give_up(*(WAS_CLOSED if self._losses.closing else WAS_CANCELLED))
        self._unbegun.discard(message)
        message._release(HANDLED)
        if self._queued:
            self._resume(message._key[:24])
        self.take_news()


async def next_turn() -> None:
    """Lets the loop run what is ready."""
    loop = asyncio.get_running_loop()
    turn = loop.create_future()
    loop.call_soon(lambda: None if turn.done() else turn.set_result(None))
    await turn


async def in_loop(parts: Generator[bytes, None, None]) -> AsyncGenerator[bytes, None]:
    with contextlib.closing(parts):
        for part in parts:
            yield part


async def in_threads(parts: Generator[bytes, None, None], pool: concurrent.futures.Executor,
                     losses: Losses) -> AsyncGenerator[bytes, None]:
    """Each step of the generator runs in a thread. It is closed after the step that runs. A thread
    cannot be cancelled, so the task keeps its slot until then, unless the agent is closing."""
    context, end = contextvars.copy_context(), object()
    closed: concurrent.futures.Future[object] = concurrent.futures.Future()
    closed.set_running_or_notify_cancel()

    def next_step() -> concurrent.futures.Future[Any]:
        return pool.submit(lambda: context.run(lambda: next(parts, end)))

    def close(_: object) -> None:
        try:
            pool.submit(lambda: context.run(parts.close)).add_done_callback(closed.set_result)
        except RuntimeError:  # the agent is closed
            closed.set_result(None)
            context.run(parts.close)
    step = next_step()
    try:
        while (part := await asyncio.wrap_future(step)) is not end:
            yield part
            step = next_step()
    finally:
        step.add_done_callback(close)
        if not losses.closing and inspect.getgeneratorstate(parts) != inspect.GEN_CLOSED:
            await asyncio.wrap_future(closed)
