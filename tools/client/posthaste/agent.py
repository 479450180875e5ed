# SPDX-License-Identifier: BSD-3-Clause
"""An agent for asyncio programs."""
from __future__ import annotations

import asyncio
import contextlib
import functools
import math
import threading
import time
import types
import uuid
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Generator
from typing import Any

from . import native
from .base import OPEN_SECONDS, Base, Conversation, deadline, gathered, no_part, no_room
from .capability import STICKY, capability as capability_address, destination, with_priority
from .closing import CLOSE_SECONDS, DELIVER_SECONDS, Posting, interrupts
from .connection import Done, Result, as_bytes
from .errors import Closed, NoAnswer, PosthasteError, concerning, located
from .handlers import Handlers, next_turn
from .headers import Headers
from .inbox import Inbox
from .message import WAS_CLOSED, Message
from .native import ENDED, RECEIVED, TAKE_MESSAGES, WAITING
from .queries import Provider, providers_in
from .signals import SIGNALS
from .tracing import ACTIVE_TRACES, inherited_trace

# The data of a message are kept until the loop takes its result. So a task that only sends gives
# the loop a turn after so many bytes.
TURN_BYTES = 4 * 2**20
MESSAGE_OVERHEAD = 1_000
# It also does after this time, for which it reads the clock once in so many sends.
TURN_SECONDS, TURN_SENDS = 0.005, 32
READ = native.TAKE_EVENTS | native.READ_SOCKET


class Posted(Posting):
    """The outcome of post(). Awaiting it waits until the message has arrived, and raises its
    error. `done` and `error` tell how far it is."""

    _waiters: tuple[Done, ...] = ()
    _agent: Agent

    def settle(self, error: PosthasteError | None) -> None:
        super().settle(error)
        for done in self._waiters:
            done(None)

    async def result(self, timeout: float | None = None) -> None:
        """The same with a timeout, after which it raises NoAnswer. The message goes on."""
        if not self.done:
            future, done = self._agent._future()
            self._waiters += (done,)
            try:
                if not self.done:  # another thread may have settled it meanwhile
                    await asyncio.wait_for(future, timeout)
            except asyncio.TimeoutError:
                raise NoAnswer(f"not within {timeout} s") from None
            finally:
                self._waiters = tuple(each for each in self._waiters if each is not done)
        self.told = True
        if self.error is not None:
            raise self.error

    def __await__(self) -> Generator[Any, None, None]:
        return self.result().__await__()


def resolve(future: asyncio.Future[Result], result: Result) -> None:
    if not future.done():
        try:
            future.set_result(result)
        except RuntimeError:
            pass  # its loop is closed


def left(until: float) -> float | None:
    """As a timeout for asyncio."""
    return None if until == math.inf else max(0.0, until - time.monotonic())


class Agent(Base):
    """An agent that is registered while it is open.

        async with Agent("192.0.2.1") as agent:
            answer = await agent.request("vision/ocr", image, timeout=2)

    routers: HOST or HOST:PORT; the first that answers is taken, and another one if it is lost.
    key_file: has the agent's key, and is created if it is missing; by default the key is a new one
    in memory. id: a UUID; by default that of the key file, or a new one.
    secret_file: has the tenant's secret, and is read for each registration. IdentityError is raised
    if one of the three cannot be used.
    A router may be a gate, as "wss://HOST:PORT". ca_file: the authorities that sign its
    certificate; by default SSL_CERT_FILE, or else those of the system. cert_file, cert_key_file: a
    certificate for a gate that asks for one. GateRefused is raised if either side refuses.
    name: for operators. lease: seconds; by default the router's.
    port: UDP port of the routers; by default 4747. mtu: bytes of the longest frame that the network
    carries, with its IP header; by default it is discovered, up to 9,000.
    on_state: called with "registered"; "lost", with the reason, while no router has the agent;
    "refused" if it cannot open or another key has its id, or "taken" if another process has, with
    the reason; and "closed". "registered" with an error says that the router has refused a new
    capability, which is withdrawn. It must return soon.
    on_conflict: called with the router's text, at most once a second, if another process claims the
    id without the key; by default a warning is logged. The agent stays registered.
    on_missed: called with a Missed when messages to all providers will not reach this agent, also
    if no message follows them. It must return soon. `missed` counts all of them.
    It is also called with an outage notice (see Missed), which `outages` counts.
    handlers_max: async handlers that run at a time; further messages wait, and their senders
    take turns. A waiting request moves to another provider that can start it.
    queue_timeout: seconds that a request may wait for a handler. It is then rejected without
    running, and its caller gets Failed with the code "overloaded". One-way messages stay.
    threads: handlers that are plain generators run in up to so many threads, and not in the loop.
    ordered: the handlers of one conversation run one at a time, in the order of its messages.
    Each handler runs in a copy of the context variables with which the agent was opened.

    A timeout of None is no limit."""

    _loop: asyncio.AbstractEventLoop
    _wakes_for_messages = True

    async def __aenter__(self) -> Agent:
        await self.open()
        return self

    async def __aexit__(self, _: object = None, error: object = None, *__: object) -> None:
        await self._close(CLOSE_SECONDS if interrupts(error) else DELIVER_SECONDS, error is None)

    async def open(self, timeout: float | None = OPEN_SECONDS) -> None:
        """Registers. Raises IdInUse or another Refused, NoAnswer if no router answers, or OSError
        if none has an address."""
        self._check_unopened()
        self._loop = asyncio.get_running_loop()
        self._thread = threading.get_ident()
        self._planned = False  # the loop will call _serve()
        self._sent_bytes, self._sends_left, self._turn_at = 0, TURN_SENDS, 0.0
        connection = self._open(self._handlers_max)
        self._inbox = inbox = Inbox(self._loop, connection)
        self._handlers = Handlers(self._loop, connection, self._threads, self._ordered,
                                  self._losses, inbox.add, self._failed, self.reply_part)
        try:
            self._loop.add_reader(connection.descriptor, self._serve)
            self._when(ENDED, lambda _: call_soon(self._loop, inbox.end))
            await self._wait(self._when_registered, timeout)
        except asyncio.TimeoutError:
            raise self._give_up_opening() from None
        except BaseException:
            self._hang_up(native.ABANDON)
            raise

    def _future(self) -> tuple[asyncio.Future[Result], Done]:
        """A future of the running loop, and the function that resolves it."""
        loop = asyncio.get_running_loop()
        future = loop.create_future()
        if self._connection is None or loop is self._loop:
            return future, types.MethodType(resolve, future)  # cheaper than a partial
        self._check_loop()
        return future, functools.partial(call_soon, loop, resolve, future)

    def _check_loop(self) -> None:
        """Only close() works without the agent's loop, unless that loop is closed."""
        if not (self._loop.is_running() or self._loop.is_closed() or self._losses.closing) and \
                self._thread == threading.get_ident():
            raise RuntimeError("the agent was opened in another event loop, which is not running; "
                               "open and use it in the same loop")

    async def _wait(self, start: Callable[[Done], object], timeout: float | None = None) -> Result:
        """Starts something and waits until it is done. Raises its error."""
        future, done = self._future()
        start(done)
        result = future.result() if future.done() else \
            await asyncio.wait_for(future, None if timeout == math.inf else timeout)
        if isinstance(result, Exception):
            raise result
        return result

    async def _try(self, start: Callable[[Done], None], timeout: float | None) -> None:
        with contextlib.suppress(asyncio.TimeoutError, PosthasteError):
            await self._wait(start, timeout)

    async def _change_offers(self, start: Callable[[Done], None], timeout: float | None) -> None:
        try:
            await self._wait(start, timeout)
        except asyncio.TimeoutError:
            raise NoAnswer(f"no answer from the router in {timeout} s") from None

    async def _ask(self, start: Callable[[Done], None], subject: object) -> bytes:
        """Asks the router."""
        try:
            answer = await self._wait(start)
        except PosthasteError as error:
            raise concerning(error, subject) from None
        assert isinstance(answer, Message)
        return answer.data

    def _disown(self) -> None:
        """The loop is left alone: parent and child share its list of sockets in the kernel."""
        super()._disown()
        self._inbox.take_all()

    def _hang_up(self, verb: int) -> None:
        if self._connection is not None:
            self._loop.remove_reader(self._connection.descriptor)
            self._handlers.close()
        super()._hang_up(verb)

    async def close(self, timeout: float | None = DELIVER_SECONDS) -> None:
        """Ends the handlers, deregisters after messages on their way have arrived, and closes the
        socket. Begun requests without an answer fail; the others go to another provider.

        Waits `timeout` seconds for messages, and at most two more for the handlers and the router.
        Raises Undelivered, after it has closed, for messages that no other call waits for."""
        await self._close(timeout, True)

    async def _close(self, timeout: float | None, raising: bool) -> None:
        if self._connection is None:
            return
        seconds = math.inf if timeout is None else timeout
        if self._losses.closing:
            await self._try(self._when_ended, seconds + 2 * CLOSE_SECONDS)
            return
        losses, finished = self._losses, False
        try:
            self._refuse_messages()
            unfinished = [*self._handlers.tasks.values()]
            if (running := self._handlers.others()) and not self._loop.is_closed():
                for task in running:
                    task.cancel()
                if self._loop.is_running():
                    await asyncio.wait(running, timeout=CLOSE_SECONDS)
            for message in unfinished:
                message.give_up(*WAS_CLOSED)
            await self._try(functools.partial(self._finish, timeout), seconds + CLOSE_SECONDS)
            finished = True
        finally:
            self._hang_up(native.CLOSE)
            self._report_closing(losses, raising and finished)

    def _refuse_messages(self) -> None:
        self._losses.closing = True
        self._turn_away([*self._inbox.take_all(), *self._handlers.take_unbegun()])
        self._losses.cancelled += self._handlers.count_unfinished()

    def _is_serial(self) -> bool:
        return bool(self._ordered)

    def _has_unfinished(self) -> bool:
        return bool(self._handlers.tasks) or not self._inbox.is_empty()

    def _stop_handlers(self) -> None:
        self._refuse_messages()
        for message in [*self._handlers.tasks.values()]:
            message.give_up(*WAS_CLOSED)

    async def drain(self, timeout: float | None = 30.0, *, handover: bool = False) -> None:
        """Takes no new conversations, and waits until the handlers and their answers are done.
        Queued requests without a conversation move to other providers.

        handover: the unstarted and later turns of conversations move too, in order. While there
        is no other provider, this agent serves them."""
        until = deadline(timeout)
        with contextlib.suppress(asyncio.TimeoutError):
            await self._wait(functools.partial(self._drain, handover), timeout)
            await self._finish_handlers(until)
            while not self._all_sent((room := self._future())[1]):
                await asyncio.wait_for(room[0], left(until))
                if handover:  # a turn that found no other provider may have started meanwhile
                    await self._finish_handlers(until)
        if time.monotonic() >= until and self._handlers.others():
            self._losses.drain_timed_out(timeout, handover)

    async def _finish_handlers(self, until: float) -> None:
        while time.monotonic() < until and not self._losses.closing:
            self._serve()
            if running := self._handlers.others():
                await asyncio.wait(running, timeout=left(until))
            elif self._handlers.news or self._handlers.yielded:
                await next_turn()
            else:
                break

    async def run(self, drain_timeout: float | None = 30.0, *, handover: bool = False) -> None:
        """Serves until the program is told to end, by SIGINT or SIGTERM; then drains and closes.
        Another SIGINT interrupts this. Raises Closed if another host has registered the id.
        handover: as for drain()."""
        async with self:
            await self.told_to_end()
            if self.state not in ENDED and not self._losses.closing:
                # A subclass may override drain() without the option.
                await (self.drain(drain_timeout, handover=True) if handover else
                       self.drain(drain_timeout))

    async def told_to_end(self) -> None:
        """Waits for SIGINT or SIGTERM, or until the agent is closed. Raises Closed if another host
        has registered the id. Meanwhile requests without a handler fail, unless the program uses
        receive()."""
        def start(done: Done) -> None:
            self._when(ENDED, lambda error: done(
                None if self.state == "closed" else self._ended()))
            stack.enter_context(SIGNALS.calling(lambda: call_soon(self._loop, done, None)))
            stack.enter_context(self._inbox.failing_unread_requests())
        with contextlib.ExitStack() as stack:
            await self._wait(start)

    async def flush(self, timeout: float | None = OPEN_SECONDS) -> None:
        """Sends buffered messages, and waits until the router has applied every serve() so far.
        Other routers of a cluster learn of the offers later. Also waits until the live subscribers
        have confirmed the messages published so far.

        Raises Refused if the router has refused an offer since the last flush(). The text names
        the offers that were withdrawn because of it. Also raises NoAnswer and Closed."""
        until = deadline(timeout)
        with self._reporting_refusal():
            await self._change_offers(self._when_offers_applied, timeout)
        self._flush_feeds()
        while not self._is_published((room := self._future())[1], until):
            await asyncio.wait([room[0]], timeout=left(until))

    async def withdraw(self, capability: str | uuid.UUID,
                       timeout: float | None = OPEN_SECONDS) -> None:
        """Ends one serve(), and returns when the router knows. Messages that have arrived are still
        handled. Raises ValueError if it is not offered. After NoAnswer it is withdrawn all the
        same, as soon as a router answers."""
        await self._change_offers(functools.partial(self._withdraw, capability), timeout)

    async def providers(self, capability: str, *, unavailable: bool = False,
                        timeout: float | None = OPEN_SECONDS) -> list[Provider]:
        """The agents that have a capability and may get messages now. unavailable: also those that
        are draining, stopped or at a dead router. Raises NoAnswer, Refused, Closed."""
        return providers_in(await self._ask(functools.partial(self._ask_providers, capability,
                                                              unavailable, timeout), capability))

    async def tenant_of(self, agent: uuid.UUID, *,
                        timeout: float | None = OPEN_SECONDS) -> str | None:
        """The tenant of an agent, such as a message's `source`, as the router knows it now. None:
        it has none. No sender can influence this. Raises UnknownAgent, NoAnswer, Closed; Refused
        if the router is too old."""
        name = await self._ask(functools.partial(self._ask_tenant, agent, timeout), agent)
        return name.decode(errors="replace") or None

    async def request(self, to: uuid.UUID | str, data: bytes = b"", *,
                      timeout: float | None = 30.0, conversation: Conversation = None,
                      strategy: str = "sticky", traceparent: str | None = None,
                      headers: Headers | None = None, repeat: str = "if-gone",
                      wait_for_provider: bool = False,
                      repeats_max: int = 2, priority: str = "normal") -> Message:
        """Asks an agent, or one that has a capability, and returns the answer.

        Each request is a conversation of its own, unless `conversation` is given: those of one
        conversation go to the same provider, in order. It is a name, or a number that others cannot
        guess. A name stands for such a number, which is the same only within this Agent.
        strategy: "sticky", "priority", "weighted" or "least-loaded"; how routers choose the
        provider. Raises NoProvider, UnknownAgent, Refused; Failed if the other side's handler
        failed; NoAnswer after `timeout` seconds; Gone; Closed. The provider learns of the timeout,
        and of a cancellation of this call.
        repeat: when a request that a provider may have begun goes to another one: "never",
        "if-gone", or "if-silent" for 2 s. repeats_max: to how many further ones at most.
        wait_for_provider: NoProvider and UnknownAgent are raised only at the timeout, so the other
        agent may start later.
        priority: "low", "normal", "high" or "critical". An overloaded router drops lower ones
        first. The answer inherits it. It has no part in the choice of a provider.
        headers: text for the provider's `message.headers`.
        traceparent: a W3C trace context for the receiver. If it is sampled, `posthastectl trace`
        follows the message over all routers. In a handler, the default is the context of the
        handler's message; "" sends none."""
        future, done = self._future()
        connection, ticket = self._request(
            native.REQUEST, destination(to, strategy, False, priority), data, timeout, done,
            conversation, repeat, wait_for_provider, traceparent, headers, repeats_max)
        try:
            result = await future
        except BaseException:
            connection.forget(ticket)
            raise
        return result if type(result) is Message else self._answer_of(result, to, timeout)

    async def stream(self, to: uuid.UUID | str, data: bytes = b"", *, timeout: float | None = 30.0,
                     conversation: Conversation = None, strategy: str = "sticky",
                     traceparent: str | None = None, headers: Headers | None = None,
                     repeat: str = "if-gone", wait_for_provider: bool = False,
                     part_timeout: float | None = None, repeats_max: int = 2,
                     priority: str = "normal") -> AsyncGenerator[Message, None]:
        """As request(), but yields the parts of the answer as they come. The provider waits while
        they are not taken. `timeout` is for all of them, and `part_timeout` for the wait for each,
        also the first. Closing the generator cancels the request. After its first part a request
        is not repeated."""
        news = self._future()
        until, parts = deadline(part_timeout), 0
        connection, ticket = self._request(
            native.STREAM, destination(to, strategy, False, priority), data, timeout,
            lambda _: news[1](None), conversation, repeat, wait_for_provider, traceparent, headers,
            repeats_max)
        try:
            while True:
                news = self._future() if news[0].done() else news
                kind, provider, result = connection.next_result(ticket)
                if kind == native.DONE and result is None:
                    return
                if kind != native.PARTS:
                    yield self._part_of(result, to, timeout, parts)
                    until, parts = deadline(part_timeout), parts + 1
                elif time.monotonic() >= until:
                    raise no_part(connection, ticket, to, provider, part_timeout, parts)
                elif part_timeout is None:
                    await news[0]
                else:
                    await asyncio.wait([news[0]], timeout=left(until))
        finally:
            connection.forget(ticket)

    async def gather(self, capability: str, data: bytes = b"", *, timeout: float | None = 30.0,
                     traceparent: str | None = None, headers: Headers | None = None,
                     repeat: str = "if-gone",
                     priority: str = "normal") -> dict[uuid.UUID, Message | PosthasteError]:
        """Asks each of providers(), and returns its answer or its error by the timeout."""
        future, done = self._future()
        connection, ticket = self._request(
            native.GATHER, with_priority(capability_address(capability, STICKY), priority), data,
            timeout, done, None, repeat, False, traceparent, headers)
        try:
            if isinstance(error := await future, PosthasteError):
                raise located(concerning(error, capability), capability)
            return gathered(connection, ticket, timeout)
        finally:
            connection.forget(ticket)

    async def reply_part(self, request: Message, data: bytes) -> bool:
        """Sends a part of the answer; `request.reply()` ends it. Waits while the caller is behind.
        False: the caller waits no longer."""
        request.add_part(data)
        await self._wait(functools.partial(self._when_parts_room, request, request._held != 0))
        return not request.cancelled

    async def send(self, to: uuid.UUID | str, data: bytes, *, acknowledge: bool = False,
                   timeout: float | None = 30.0, conversation: Conversation = None,
                   strategy: str = "sticky", to_all: bool = False, traceparent: str | None = None,
                   headers: Headers | None = None, wait_for_provider: bool = False,
                   priority: str = "normal") -> None:
        """Sends a message without an answer.

        acknowledge: returns when the receiver has it, and sends it again until then; raises
        NoAnswer after `timeout` seconds. Otherwise a message that fits one datagram is sent once.
        to_all: to all that have the capability, without `acknowledge` and `headers`. Those that
        keep up get the messages once and in order; the call waits while 4 MiB wait for them.
        The others as for request(); `wait_for_provider` needs `acknowledge`."""
        if ACTIVE_TRACES and traceparent is None:
            traceparent = inherited_trace()
        if not (acknowledge or traceparent or headers or wait_for_provider) and \
                conversation is None and self._connection is not None and \
                self._connection.send_short(destination(to, strategy, to_all, priority), data):
            self._sends_left -= 1
            if self._sends_left <= 0 and self._is_turn_over():
                await self._yield_to_loop()
            return
        if acknowledge:
            future, done = self._future()
            self._send(native.SEND_AWAITED, to, data, timeout, done, conversation, strategy, to_all,
                       wait_for_provider, traceparent, headers, priority)
            if isinstance(error := await future, Exception):
                raise self._error_of(error, to, timeout)
            return
        await self._send_when_room((native.SEND, to, data, timeout, None, conversation, strategy,
                                    to_all, wait_for_provider, traceparent, headers, priority),
                                   timeout)

    async def post(self, to: uuid.UUID | str, data: bytes, *, timeout: float | None = 30.0,
                   conversation: Conversation = None, strategy: str = "sticky",
                   traceparent: str | None = None, headers: Headers | None = None,
                   wait_for_provider: bool = False, priority: str = "normal") -> Posted:
        """Begins an acknowledged message. Await the result to wait until it has arrived. The call
        itself waits only while 64 MiB or 100 000 such messages are on their way."""
        posted = Posted(self._losses, to, data := as_bytes(data))
        posted._agent = self
        await self._send_when_room((native.POST, to, data, timeout, posted.settle, conversation,
                                    strategy, False, wait_for_provider, traceparent, headers,
                                    priority), timeout)
        return posted

    async def _send_when_room(self, message: tuple[Any, ...], timeout: float | None) -> None:
        if self._send(*message) < 0:
            until = deadline(timeout)
            while (result := self._send(*(*message, (room := self._future())[1]))) < 0:
                if time.monotonic() >= until:
                    raise located(no_room(result, timeout), message[1])
                await asyncio.wait([room[0]], timeout=left(until))
        self._sent_bytes += len(message[2]) + MESSAGE_OVERHEAD
        self._sends_left -= 1
        if self._sent_bytes >= TURN_BYTES or self._sends_left <= 0 and self._is_turn_over():
            await self._yield_to_loop()

    def _is_turn_over(self) -> bool:
        self._sends_left = TURN_SENDS
        return time.monotonic() >= self._turn_at

    async def _yield_to_loop(self) -> None:
        self._sent_bytes = 0
        await next_turn()
        self._turn_at = time.monotonic() + TURN_SECONDS

    async def receive(self, timeout: float | None = None) -> Message | None:
        """The next message that no handler takes; None if none came in time. Raises Closed."""
        until = deadline(timeout)
        if not hasattr(self, "_inbox"):
            self._open_connection()
        if (message := self._inbox.take()) is not None:
            return message
        self._open_connection()
        self._check_loop()
        self._serve()
        while (message := self._inbox.take()) is None:
            if self._inbox.ended:
                raise Closed(f"the agent is {self.state}")
            if not await self._inbox.wait(left(until)):
                return None
        return message

    async def __aiter__(self) -> AsyncIterator[Message]:
        """All messages until the program closes the agent."""
        try:
            while (message := await self.receive()) is not None:
                yield message
        except Closed:
            if self.state != "closed":
                raise

    # The loop's thread takes all events, as long as the loop exists.

    def _serve(self) -> None:
        self._planned = False
        if (connection := self._connection) is not None:
            handlers, counters = self._handlers, connection.counters
            is_free = not (handlers.news or handlers.yielded or self._losses.closing)
            connection.take_events(READ | TAKE_MESSAGES if is_free else READ)
            if handlers.news or counters[WAITING]:
                handlers.take_news(is_free)
            if connection.messages[RECEIVED] or counters[WAITING + RECEIVED]:
                self._inbox.look()

    def _attend(self) -> None:
        if (connection := self._connection) is not None and \
                (self._loop.is_closed() or self._losses.closing and not self._loop.is_running()):
            connection.take_events(READ)  # for calls in another loop, such as close()
        elif not self._planned:
            self._planned = True
            call_soon(self._loop, self._serve)

    def _output_held(self) -> None:
        if threading.get_ident() != self._thread:
            self._flush()
        elif not self._planned:
            self._planned = True
            with contextlib.suppress(RuntimeError):  # the loop is closed
                self._loop.call_soon(self._serve)


def call_soon(loop: asyncio.AbstractEventLoop, function: Callable[..., object],
              *arguments: Any) -> None:
    """For any thread, and for signal handlers."""
    with contextlib.suppress(RuntimeError):  # the loop is closed
        loop.call_soon_threadsafe(function, *arguments)
