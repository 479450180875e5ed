# SPDX-License-Identifier: BSD-3-Clause
"""What the asyncio agent and the blocking one have in common."""
from __future__ import annotations

import functools
import logging
import operator
import os
import time
import uuid
from collections.abc import Callable, Iterator
from typing import Any

from posthaste_client import AGENT, CAPABILITY_ALL, CAPABILITY_ANY, STRATEGIES, capability_id

from .capability import Offer, check_name
from .closing import CLOSE_SECONDS, Owed, Start, when_room, when_sent
from .core import Answered, Destination
from .credentials import FilePath
from .delivery import REPEATS, Delivery, Done
from .errors import Closed, Failed, NoAnswer, PosthasteError, RateLimited, Refused, with_delivery
from .frame import DRAINING, FAILURE, OVERLOADED, UNKNOWN_CAPABILITY
from .headers import Headers, encode_headers
from .identity import identify
from .line import BACKLOG_FULL, Line
from .message import Message, as_bytes
from .offers import Account, Cancellable, Handler, Offers
from .queries import Provider, Query
from .receiving import Arrival
from .refusals import FOR_A_WHILE
from .registration import ENDED
from .routers import Routers
from .streams import Parts
from .to_all import Missed, ToAll

HANDLERS_MAX = 10_000
MTU_MIN, MTU_MAX = 1_280, 9_216
POSTED_MAX, POSTED_BYTES_MAX = 100_000, 64 * 2**20  # then messages that no call waits for must wait
NO_HANDLER = "the agent has no handler for this request"

StateCallback = Callable[[str, PosthasteError | None], None]
log = logging.getLogger("posthaste")


class Base(ToAll):
    """An agent: its id, its capabilities, its line."""

    def __init__(self, *routers: str, id: uuid.UUID | str | None = None, name: str = "",
                 lease: float | None = None, port: int = 0, mtu: int = 1500,
                 key_file: FilePath | None = None, secret_file: FilePath | None = None,
                 on_state: StateCallback | None = None,
                 on_conflict: Callable[[str], None] | None = None,
                 handlers_max: int = HANDLERS_MAX,
                 on_missed: Callable[[Missed], None] | None = None) -> None:
        if not routers:
            raise ValueError("name at least one router")
        if not MTU_MIN <= mtu <= MTU_MAX:
            raise ValueError(f"mtu is {MTU_MIN} to {MTU_MAX}")
        if handlers_max < 1:
            raise ValueError("handlers_max is at least 1")
        self.id, self._identity = identify(uuid.UUID(id) if isinstance(id, str) else id, key_file,
                                           secret_file)
        self.name = name
        self.lease = lease
        self.state = "new"
        self._cause: PosthasteError | None = None  # of the state
        self.on_state = on_state
        self.on_conflict, self.on_missed = on_conflict, on_missed
        self._routers, self._port, self._mtu = routers, port, mtu
        self._handlers_max = handlers_max
        self._offers = Offers(self.id.bytes)
        self._draining = False
        self._line: Line | None = None
        self._why_closed = "the agent is not open"
        self._awaited: list[tuple[tuple[str, ...], Done]] = []
        self._begin_accounts()

    def _begin_accounts(self) -> None:
        self._work = Account()    # messages for handlers, until these have ended
        self._unread = Account()  # the others; apart, so that they cannot stop the handlers
        self._owed = Owed()

    # Capabilities.

    def serve(self, capability: str | uuid.UUID, handler: Handler | None = None, *,
              cancellable: bool = False) -> Callable[..., Any]:
        """Has `handler` answer the requests to a capability; also a decorator.

        `capability` may have a priority and a weight, as NAME@PRIORITY*WEIGHT; or be a pattern,
        such as "tool/*"; or be the agent's `id`, for the messages to it. The handler takes a
        Message and returns the answer as bytes. If it raises an exception, the other side gets its
        text. A generator yields the answer in parts; it is closed when its caller waits no longer.
        cancellable: the task of an async handler is cancelled then, too.
        Raises ValueError if the name is none."""
        offer = self._offer(capability)
        if handler is None:
            return functools.partial(self.serve, capability, cancellable=cancellable)
        served = handler
        if cancellable:
            served = Cancellable(handler)
        if offer is None:
            self._offers.of_id = served
        else:
            self._offers.add(offer, served)
            if self._line is not None:
                self._register()
        return handler

    def _offer(self, capability: str | uuid.UUID) -> Offer | None:
        """None: the agent's id."""
        if not isinstance(capability, uuid.UUID):
            return Offer.read(capability)
        if capability != self.id:
            raise ValueError(f"{capability} is not the id of this agent")
        return None

    def _withdraw(self, capability: str | uuid.UUID) -> bool:
        """True: the router must be told."""
        if (offer := self._offer(capability)) is None:
            self._offers.of_id = None
            return False
        self._offers.withdraw(offer.name)
        return self._line is not None

    def _register_again(self, done: Done) -> None:
        self._register(done, self._draining)

    def _query(self, query: Query, timeout: float, done: Done) -> None:
        if not query.about:
            check_name(query.name)
        with self.line as (core, now):
            if core.ended:
                raise Closed(core.ended)
            query.deadline, query.done = now + timeout, done
            core.queries.start(query)

    def _refusal(self, destination: bytes, name: str) -> int:
        """An error code if a message to this destination cannot be taken now; 0: it can."""
        offers = self._offers
        if self._owed.closing:
            return DRAINING
        if (capability := offers.name_of(destination, name)) is None:
            return UNKNOWN_CAPABILITY
        if offers.handler(capability) is not None:
            return OVERLOADED if self._work.full else 0
        if capability and destination == offers.agent:
            return UNKNOWN_CAPABILITY
        if offers.withdrawn_handler(capability):
            return DRAINING
        return OVERLOADED if self._unread.full else 0

    def _load(self) -> tuple[int, int]:
        """Per mille, and the depth of the queue: handlers that run, and messages that wait."""
        return min(1000, self._work.count), self._work.count

    # Registration.

    def _find_routers(self) -> Routers:
        """The first step of open(). Does not wait."""
        self._check_unopened()
        return Routers(self._routers, self._port)

    def _check_unopened(self) -> None:
        if self.state == "forked":
            raise Closed(self._why_closed)
        if self._line is not None:
            raise RuntimeError("the agent is open already")

    def _open(self, routers: Routers) -> Line:
        self._check_unopened()
        self.state = "new"
        self._awaited.clear()
        self._begin_accounts()
        self._line = Line(self.id.bytes, routers, self._mtu, self._changed, self._accept,
                          self._refusal, self._disown)
        return self._line

    def _disown(self) -> None:
        """Runs in the child of a fork. The agent and its messages remain the parent's."""
        self._line = None
        self._begin_accounts()
        self.state = "forked"
        self._why_closed = (f"the agent belongs to process {os.getppid()}, which opened it before "
                            "fork(); create a new Agent in this process")

    def _register(self, done: Done | None = None, draining: bool = False) -> None:
        """Registers, also what has changed. Calls done() when the router has acknowledged it."""
        offers = [offer for offer, _ in [*self._offers.offered.values()]]
        if self.state in ENDED:
            raise self._ended()
        with self.line as (core, now):
            registration, settings = core.registration, core.registration.settings
            if registration.state == "closing":
                raise Closed("the agent is closing")
            registration.identity = self._identity
            registration.on_conflict = functools.partial(self._call, self._conflict)
            registration.on_offers_refused = self._offers_refused
            core.subscriptions.inlet.on_missed = self._note_missed
            settings.name = self.name
            settings.lease_ms = None if self.lease is None else round(self.lease * 1000)
            settings.capabilities = [each.text for each in offers if each.pattern is None]
            settings.patterns = [each.text for each in offers if each.pattern is not None]
            settings.draining = self._draining = draining
            registration.load = self._load if offers else None
            if done is not None:
                registration.acknowledged.append(done)
            registration.start(now)

    def _begin(self, done: Done) -> None:
        """Calls done() when the agent is registered, or cannot be."""
        self.line.guard()
        self._when(("registered",), done)
        self._register()

    @property
    def line(self) -> Line:
        if self._line is None:
            raise with_delivery(Closed(self._why_closed), False)
        return self._line

    def _hang_up(self) -> None:
        line, self._line = self._line, None
        if line is not None:
            line.close()

    def _changed(self, state: str, error: PosthasteError | None) -> None:
        self._cause, self.state = error, state
        for wanted, done in [*self._awaited]:
            if state in wanted or state in ENDED:
                self._awaited.remove((wanted, done))
                done(None if state in wanted else error or Closed("the agent was closed"))
        if self.on_state is not None:
            self._call(self._tell, state, error)
        elif state == "lost" and isinstance(error, Refused):
            log.warning("a router refuses the agent %s, which goes on trying: %s", self.id, error)

    def _ended(self) -> Closed:
        """The error of calls in a state of ENDED, with the router's reason."""
        return Closed(f"the agent is {self.state}" + (f": {self._cause}" if self._cause else ""))

    def _tell(self, state: str, error: PosthasteError | None) -> None:
        try:
            assert self.on_state is not None
            self.on_state(state, error)
        except Exception:
            log.exception("on_state failed")

    def _offers_refused(self, error: PosthasteError, texts: set[str]) -> None:
        for offer, _ in [*self._offers.offered.values()]:
            if offer.text in texts:
                self._offers.withdraw(offer.name)
        log.error("the router refuses %s: %s", ", ".join(sorted(texts)), error)
        if self.on_state is not None:
            self._call(self._tell, self.state, error)

    def _give_up_opening(self) -> PosthasteError:
        """Hangs up, since no router has taken the agent in time. Returns the error to raise."""
        with self.line as (core, _):
            refusal = core.registration.booking.refusal or core.registration.refusal
        self._hang_up()
        if refusal is not None and refusal.code not in FOR_A_WHILE:
            return refusal
        routers = ", ".join(self._routers)
        return NoAnswer(f"no answer from {routers}" if refusal is None else
                        f"not registered at {routers} in time: {refusal}")

    def _conflict(self, text: str) -> None:
        if self.on_conflict is None:
            log.warning("conflict for the id %s: %s", self.id, text)
            return
        try:
            self.on_conflict(text)
        except Exception:
            log.exception("on_conflict failed")

    def _when(self, states: tuple[str, ...], done: Done) -> None:
        """Calls done() when the agent is in one of the states, or cannot be."""
        with self.line:
            if self.state in states:
                done(None)
            elif self.state in ENDED:
                done(self._ended())
            else:
                self._awaited.append((states, done))

    def _when_sent(self, done: Done) -> None:
        when_sent(self.line, done)

    def _must_wait_for_room(self) -> bool:
        """Whether a message that no call waits for must wait: for the socket, or for those before
        it."""
        return len(self.line.backlog.datagrams) >= BACKLOG_FULL or \
            self._owed.messages >= POSTED_MAX or self._owed.bytes >= POSTED_BYTES_MAX

    def _when_room(self, done: Done) -> None:
        """Calls done() when there may be room."""
        with self.line:
            if self._owed.messages >= POSTED_MAX or self._owed.bytes >= POSTED_BYTES_MAX:
                self._owed.waiting.append(done)
            else:
                when_room(self.line, BACKLOG_FULL, done)

    # Closing.

    def _begin_closing(self) -> bool:
        """Takes no more messages. False: another call of close() has begun."""
        with self.line as (core, _):
            begun, self._owed.closing = self._owed.closing, True
            core.deliveries.closing = core.subscriptions.closing = True
        return not begun

    def _when_ended(self, done: Done) -> None:
        self._when(ENDED, done)

    def _turn_away(self, messages: list[Message]) -> None:
        """Of messages that the program has not begun or not finished."""
        for message in messages:
            message.give_up("the agent was closed")
        if dropped := sum(not message.wants_reply for message in messages):
            log.warning("closed with %d messages that the program has not handled", dropped)

    def _closing_steps(self, timeout: float) -> Iterator[tuple[Start, float]]:
        """What to wait for, and for how long."""
        if self._line is not None:
            yield from self._owed.steps(self._line, timeout, lambda: self._register(draining=True))
            yield self._deregister, CLOSE_SECONDS

    def _deregister(self, done: Done) -> None:
        self._when(("closed",), done)
        with self.line as (core, now):
            core.end(now)

    def _end_closing(self) -> None:
        """Ends the calls that still wait, also if close() was interrupted."""
        try:
            if self._line is not None:
                with self._line as (core, now):
                    if core.registration.state not in ("closing", *ENDED):
                        core.end(now)
                    core.registration.abandon()
        finally:
            self._hang_up()

    # Messages.

    def _request(self, to: Destination, data: bytes, timeout: float, conversation: int | None,
                 answered: Answered, traceparent: str | None, headers: Headers | None, repeat: str,
                 parts: Parts | None = None) -> Delivery:
        """Calls answered() by the timeout, unless _forget() is called."""
        if repeat not in REPEATS:
            raise ValueError(f"repeat is one of {', '.join(REPEATS)}")
        check_conversation(conversation)
        data, block = as_bytes(data), encode_headers(headers) if headers else b""
        with self.line as (core, now):
            return core.request(to, data, answered, now, conversation=conversation, timeout=timeout,
                                traceparent=traceparent, headers=block, repeat=REPEATS[repeat],
                                parts=parts)

    def _no_room(self, timeout: float) -> NoAnswer:
        text = f"not sent: no room for {timeout} s"
        return with_delivery(self.line.throttle.timeout(text, time.monotonic()), False)

    def _result(self, answer: Arrival | PosthasteError, to: uuid.UUID | str,
                timeout: float) -> Message:
        """The answer to a request; raises what went wrong."""
        if isinstance(answer, PosthasteError):
            if type(answer) in (NoAnswer, RateLimited):
                answer.args = (f"no answer from {to} in {timeout} s: {answer}",)
            raise answer
        if answer.frame.performative == FAILURE:
            raise Failed(answer.data.decode(errors="replace"))
        return Message(self, answer)

    def _outcome(self, answer: Arrival | PosthasteError, to: uuid.UUID,
                 timeout: float) -> Message | PosthasteError:
        try:
            return self._result(answer, to, timeout)
        except PosthasteError as error:
            return error

    def _ask_each(self, providers: list[Provider], capability: str, data: bytes, until: float,
                  traceparent: str | None, headers: Headers | None,
                  answered: Callable[[uuid.UUID, Arrival | PosthasteError], None]
                  ) -> Iterator[Delivery]:
        for provider in providers:
            if provider.agent != self.id:
                yield self._request(Destination(provider.agent.bytes, AGENT, capability), data,
                                    until - time.monotonic(), None,
                                    functools.partial(answered, provider.agent), traceparent,
                                    headers, "if-gone")

    def _next_part(self, parts: Parts) -> Message:
        if self._line is None:
            return Message(self, parts.take()[0])
        with self._line as (core, now):
            return Message(self, core.next_part(parts, now))

    def _forget(self, request: Delivery) -> None:
        if self._line is not None:
            with self._line as (core, now):
                core.forget(request, now)

    def _send(self, to: uuid.UUID | str, data: bytes, *, done: Done | None, timeout: float,
              conversation: int | None = None, strategy: str = "sticky",
              to_all: bool = False, traceparent: str | None = None, posted: bool = False) -> None:
        """posted: the caller does not wait for done()."""
        if to_all and done is not None:
            raise ValueError("a message to all providers cannot be acknowledged")
        check_conversation(conversation)
        data, timeout = as_bytes(data), float(timeout)  # may raise: before watch() counts it
        with self.line as (core, now):
            owed = self._owed

            def watch(is_short: bool = False) -> Done:
                owed.messages += 1
                owed.bytes += len(data)
                return lambda error: owed.message_ended(to, data, done, None if is_short else error)

            where = destination(to, strategy, to_all)
            if posted:
                core.check(data)
            core.send(where, data, now, done=watch() if posted else done, timeout=timeout,
                      conversation=conversation, traceparent=traceparent, watch=watch)

    def answer(self, arrival: Arrival, data: bytes, performative: int, headers: bytes,
               last: bool) -> None:
        with self.line as (core, now):
            core.reply(arrival, data, now, self._owed.answer_ended, performative, headers, last)

    def _when_parts_room(self, message: Message, done: Done) -> None:
        """Calls done() when the next part of an answer may follow, or nobody waits for it."""
        with self.line:
            if (job := message.arrival.job) is not None and job.is_full():
                if job.on_room is None:
                    message.waiting_for_room = []
                    job.on_room = functools.partial(tell_all, message.waiting_for_room)
                message.waiting_for_room.append(done)
            else:
                done(None)

    def _accept(self, arrival: Arrival) -> None:
        offers = self._offers
        capability = offers.name_of(arrival.frame.destination, arrival.name)
        handler = offers.handler(capability) or offers.withdrawn_handler(capability)
        (self._unread if handler is None else self._work).change(1, len(arrival.data))
        self._arrived(Message(self, arrival, capability or "", handler))

    def _release(self, message: Message) -> None:
        """Its handler has ended, or receive() has returned it."""
        account = self._unread if message.handler is None else self._work
        account.change(-1, -len(message.arrival.data))

    def _failed(self, message: Message, error: BaseException) -> None:
        """A handler has ended with an exception."""
        if self._line is None or self._owed.closing and message.answered:
            return  # the handler or another thread has closed the agent, and close() has answered
        if not isinstance(error, (KeyboardInterrupt, SystemExit)):
            log.error("the handler of %s failed", message.capability or self.id, exc_info=error)
        try:
            text = str(error)
        except Exception:
            text = ""
        message.give_up(f"{type(error).__name__}: {text}")

    def _arrived(self, message: Message) -> None:
        raise NotImplementedError


def check_conversation(conversation: int | None) -> None:
    """The core would keep a message that it cannot encode. Raises TypeError or ValueError."""
    if conversation is not None and not 0 <= operator.index(conversation) < 2**64:
        raise ValueError("a conversation is a number from 0 to 2**64 - 1")


def tell_all(waiting: list[Done]) -> None:
    for done in waiting:
        done(None)


@functools.lru_cache(maxsize=1_000)
def destination(to: uuid.UUID | str, strategy: str, to_all: bool) -> Destination:
    if strategy not in STRATEGIES:
        raise ValueError(f"a strategy is one of {', '.join(STRATEGIES)}")
    if isinstance(to, str):
        try:
            return Destination(uuid.UUID(to).bytes)
        except ValueError:
            check_name(to)
        addressing = CAPABILITY_ALL if to_all else CAPABILITY_ANY | STRATEGIES[strategy] << 4
        return Destination(capability_id(to).bytes, addressing, to)
    return Destination(to.bytes)
