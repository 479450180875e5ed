# SPDX-License-Identifier: BSD-3-Clause
"""An agent's registration: made, kept while the agent lives, and made again after a loss."""
from __future__ import annotations

from collections.abc import Callable

from posthaste_client import (
    ACK, COOKIE, DEREGISTER, ERROR, ERROR_NAMES, HEADER_BYTES, HEARTBEAT, HELLO, LOAD, REASON_ROOM,
    REGISTER, REGISTER_BYTES_MAX, ROUTER_ID, STATES, TLV_LEASE, TLV_LOAD, TLV_STATE, decode_tlvs,
    encode_tlvs)

from .booking import Booking, is_long_wait, retry_at_of
from .errors import Closed, IdInUse, NoAnswer, PosthasteError, Refused
from .frame import DATAGRAM_MIN, DRAINING, EXTENDED, SUPERSEDED, TAG_ROOM, TOO_LARGE, Frame
from .identity import PROOF_ROOM, Identity, Session
from .pace import REFUSED_SECONDS, TRIES, TRY_SECONDS, Pace
from .refusals import FOR_A_WHILE, error_in, is_holder_down, reason_of
from .settings import ADDS, Settings
from .timers import NEVER, Random, jitter
from .trials import CUT_OFF, WELL, Trials, condition_in

ROUTER = ROUTER_ID.bytes
SETTLE_SECONDS = 2.5  # after a router's start, until its agents have registered again
COOKIES_MAX = 12  # for one request; each repetition may get one
DELAYS_MAX = 4  # refusals for a while in a row; then the next router is asked
ALL_REFUSED_SECONDS = 2.0  # until the next round, after all routers have refused a running agent
NARROW_BYTES = DATAGRAM_MIN - HEADER_BYTES  # of a payload that fits any path
CONFLICT = ERROR_NAMES.index("conflict")
ENDED = ("refused", "taken", "closed")  # states that last

Changed = Callable[[str, PosthasteError | None], None]


class Registration:
    """Registers at the first router that takes the agent, in the order given. It moves on when that
    fails, and returns when that is well again.

    `changed` is called with "registered"; "lost", with the reason, while no router has the agent;
    "refused" or "taken", with the reason, when it gives up. `router` is the index of the router
    that is asked. `moved` is called with it when messages should go there."""

    def __init__(self, agent: bytes, emit: Callable[[bytes], None], routers: int,
                 changed: Changed, moved: Callable[[int], None], random: Random) -> None:
        self.random = random
        self.agent = agent
        self.emit = emit
        self.routers = routers
        self.changed = changed
        self.moved = moved
        # Called before the next router is chosen. It may change `routers` and both indexes.
        self.searching: Callable[[], None] = lambda: None
        self.router = 0
        self.joined = 0  # the router that messages go to
        self.state = "new"
        self.settings = Settings()
        self.identity: Identity | None = None  # None: the agent has no key
        self.on_conflict: Callable[[str], None] = lambda text: None
        # Called with the reason and the new offers if the router refuses these. The others stay.
        self.on_offers_refused: Callable[[Refused, set[str]], None] = lambda error, texts: None
        self.accepted: set[str] = set()  # the offers that a router has acknowledged last
        self.session: Session | None = None  # at the router that messages go to
        self.offered: Session | None = None  # by the cookie in the request
        self.cookies = 0  # that came for the request
        self.epoch = 0
        self.load: Callable[[], tuple[int, int]] | None = None  # per mille, and queue depth
        # Called once when all that was registered is acknowledged, or refused.
        self.acknowledged: list[Callable[[PosthasteError | None], None]] = []
        self.conversation = random()
        self.message = 0
        self.request = b""     # the datagram that waits for an answer
        self.kind = 0          # its type
        self.tlvs = b""        # its payload without key, cookie and proofs
        self.parts: list[bytes] = []  # of the registration, still to be sent
        self.narrow = False    # a long register has not arrived, so all are short now
        self.tries = 0
        self.delays = 0        # refusals for a while, in a row
        self.refusals = 0      # routers that have turned the agent away, in a row
        self.refusal: Refused | None = None  # the last one since the agent was registered
        self.trials = Trials(random)
        self.on_trial = False  # `router` is asked although `joined` still has the agent
        self.next_at: float | None = None
        self.booking = Booking()
        self.pace = Pace(agent, self.booking, random)
        self.registered_at = 0.0  # of the last ack of a register
        self.joined_at = -NEVER  # of the last one after a router had lost the agent, or a move
        self.returning = False  # the next one is such

    # Messages.

    def tag_room(self) -> int:
        """The bytes that tag() adds now."""
        return TAG_ROOM if self.session is not None and self.session.tags_messages else 0

    def tag(self, message: bytes) -> bytes:
        """The datagram of a message, with a tag if its router asks for one."""
        session = self.session
        return session.tag(message) if session is not None and session.tags_messages else message

    def offered_seconds(self, now: float) -> float:
        """For how long the router has had the agent's offers without a change."""
        changing = self.state != "registered" or self.returning or self.booking.waits or \
            self.request and self.kind == REGISTER
        return 0.0 if changing else now - self.registered_at

    def is_unsettled(self, now: float) -> bool:
        """Whether the router may just have started. Newer routers say so themselves."""
        return self.returning or now < self.joined_at + SETTLE_SECONDS

    # Requests.

    def start(self, now: float) -> None:
        """Registers, or registers anew with what has changed."""
        self._end_trial()
        if not self.booking.holds_back(self.router, now):
            room = NARROW_BYTES - len(ADDS) if self.narrow else REGISTER_BYTES_MAX
            first, *self.parts = self.settings.registers(self.epoch, room - PROOF_ROOM)
            self._ask(REGISTER, first, now)
        elif self.kind != HEARTBEAT or not self._may_beat():
            self.request, self.next_at = b"", self.booking.at

    def _ask(self, kind: int, tlvs: bytes, now: float) -> None:
        self.kind, self.tlvs = kind, tlvs
        self.offered = None
        self.tries = self.cookies = 0
        self._encode(now)
        self._try(now)

    def _encode(self, now: float) -> None:
        """Makes the datagram of the request, with a new message id."""
        self.message += 1
        self.pace.asked_at = now
        payload = self.tlvs
        if self.identity is not None and self.kind not in (HEARTBEAT, HELLO):
            payload = self.identity.key_tlv + payload if self.offered is None else \
                self.identity.prove(self._frame(payload), self.offered)
        padding = min(REASON_ROOM, NARROW_BYTES - len(payload)) if self.narrow else REASON_ROOM
        self.request = self._frame(payload + bytes(max(0, padding))).encode()
        if self.session is not None and self.kind == HEARTBEAT:
            self.request = self.session.tag(self.request)

    def _frame(self, payload: bytes) -> Frame:
        return Frame(ROUTER, self.agent, payload, self.kind, 0, 0, EXTENDED, self.conversation,
                     self.message)

    def _may_be_held(self) -> bool:
        return self.kind == REGISTER and (self.offered is not None or
                                          self.identity is None and self.pace.silent < self.routers)

    def _try(self, now: float) -> None:
        self.tries += 1
        self.booking.waits &= self.kind == HEARTBEAT
        self.next_at = self.pace.plan_try(self.tries, self._may_be_held(), self.routers, now,
                                          self.kind == HEARTBEAT and self.tries == 1)
        self.emit(self.request)

    def _tries_max(self) -> int:
        """A longer wait does not keep the agent from its other routers for long."""
        if self.on_trial:
            return 1 if self.kind == HELLO else TRIES
        if self._may_be_held():
            return self.pace.held_tries()
        return TRIES if self.pace.silent < self.routers or self.state == "closing" else TRIES // 2

    def _may_beat(self) -> bool:
        return self.state == "registered" and not (self.booking.waits and self.returning)

    def _needs_router(self, now: float) -> bool:
        """Whether another router would serve an agent better than the wait for this one."""
        return self.routers > 1 and not self._may_beat() and \
            (self.state != "registered" or not self.pace.is_idle(now))

    def check(self, now: float) -> None:
        """Asks the router at once whether the agent is still registered."""
        if self._may_beat() and (not self.request or self.kind == HELLO):
            self._heartbeat(now)

    def doubt(self, now: float) -> None:
        """The router lacks routes. The ack of a heartbeat tells whether it is cut off."""
        if self.routers > 1 and not self.request and now >= self.pace.renewed_at + TRY_SECONDS:
            self.check(now)

    def _heartbeat(self, now: float) -> None:
        self._end_trial()
        load = b"" if self.load is None else encode_tlvs([(TLV_LOAD, LOAD.pack(*self.load()))])
        self._ask(HEARTBEAT, load, now)

    def end(self, now: float) -> None:
        """Deregisters."""
        if self.state in ENDED:
            self._close("closed", None)
        else:
            self.state, self.delays = "closing", 0
            self._end_trial()
            self._ask(DEREGISTER, b"", now)

    def abandon(self) -> None:
        """Ends without the router's answer."""
        if self.state not in ENDED:
            self._close("closed", None)

    def due(self, now: float) -> float | None:
        """Sends what is due. Returns when to call it next."""
        if self.pace.stirred and self.next_at is not None:
            self.next_at = min(self.next_at, self.pace.note_work(now))
        if self.booking.waits and self._needs_router(now) and self.booking.begins_tour(now):
            self._ask_next(now)
        if self.next_at is None or now < self.next_at:
            return self.next_at
        if not self.request:
            if self._may_beat() and not (self.booking.waits and now >= self.booking.at):
                self._heartbeat(now)
            else:
                self.start(now)
        elif self.tries < self._tries_max():
            self._try(now)
        elif self.state == "closing":
            self._close("closed", None)
        elif self.on_trial:
            self._give_up_trial(now)
        else:
            self.pace.silent += 1
            self.booking.cancel(self.router)
            self.refusals = 0
            self.narrow |= len(self.request) > DATAGRAM_MIN
            self._lose(NoAnswer("the router does not answer"))
            self._ask_next(now)
        return self.next_at

    def _lose(self, error: PosthasteError) -> None:
        """Tells the program that no router has the agent, and each new cause of that."""
        known = self.refusal
        if isinstance(error, Refused):
            self.refusal = error
        is_news = isinstance(error, Refused) and (known is None or known.code != error.code)
        if self.state == "registered" or self.state == "lost" and is_news:
            self.state = "lost"
            self.changed("lost", error)

    def _ask_next(self, now: float, pause: float = 0.0) -> None:
        self.returning |= self.state != "new"
        self.delays = self.booking.times = 0
        self.searching()
        if self.state != "new" and self.routers > 1:
            self.epoch += 1  # a session at another router outranks the one that may be left
        self.router = (self.router + 1) % self.routers
        if pause:
            self.next_at = now + jitter(pause, self.random)
        else:
            self.start(now)

    def _leave(self, now: float) -> None:
        """The router shuts down. It forwards messages until another one has taken the agent."""
        self.next_at = self.pace.plan_restart(now)
        if self.routers > 1:
            self._ask_next(now)

    # Trials.

    def _look_around(self, condition: int, urgent: bool, now: float) -> None:
        router = self.trials.choose(condition, urgent, self.joined, self.routers, self.pace.told,
                                    now)
        if router is not None and not self.settings.draining and not self.booking.waits:
            self.router, self.on_trial = router, True
            self._ask(HELLO, b"", now)

    def _hello_answered(self, frame: Frame, now: float) -> None:
        told = dict(decode_tlvs(bytes(frame.payload))) if frame.type == COOKIE else {}
        if not self.trials.is_better(condition_in(told)):
            self._give_up_trial(now, retry_at_of(frame, self.random, now))
            return
        self.epoch += 1
        self.on_trial, self.returning = False, True
        self.start(now)
        self.on_trial = True

    def _end_trial(self) -> None:
        if self.on_trial:
            self.on_trial, self.router = False, self.joined
            self.epoch += self.kind == REGISTER  # the other router may have taken it

    def _give_up_trial(self, now: float, retry_at: float = 0.0) -> None:
        if retry_at:
            self.trials.postpone(self.router, retry_at)
        elif self.kind == REGISTER:
            self.trials.failed(now)
        if self.kind == REGISTER:
            if not retry_at or self.tries > 1 or self.tlvs.startswith(ADDS):
                self.start(now)  # the other router may have taken a copy, or a part
                return
            self.kind, self.returning, self.epoch = HELLO, False, self.epoch - 1
        self._end_trial()
        self.request = b""
        self.next_at = now if self.trials.left else self.pace.next_beat(now)

    # Answers.

    def answer(self, frame: Frame, now: float) -> bool:
        """Takes an answer of the router. False: it does not belong to the last request."""
        if frame.type == ERROR and frame.performative == CONFLICT and \
                frame.destination == self.agent:
            self._conflict(reason_of(frame), now)
            return True
        if frame.conversation != self.conversation:
            return False
        if frame.message != self.message or not self.request:
            return True  # to a request that was repeated
        if self.kind == HELLO:
            self._hello_answered(frame, now)
            return True
        self.pace.answered(frame.type != COOKIE and self._may_be_held(), now)
        if frame.type == COOKIE:
            self._cookie(frame, now)
            return True
        request, self.request = self.request, b""
        retry_at = 0.0 if self.kind == HEARTBEAT else retry_at_of(frame, self.random, now)
        if self.kind == DEREGISTER:
            self._deregistered(request, retry_at, now)
        elif frame.type == ACK:
            self._acknowledged(frame, now)
        elif self.on_trial:
            self._give_up_trial(now, retry_at)
        elif retry_at:
            self._booked(frame, request, retry_at, now)
        elif frame.performative in FOR_A_WHILE:
            self._delayed(frame, request, now)
        else:
            self._refused(frame, now)
        return True

    def _cookie(self, frame: Frame, now: float) -> None:
        """Repeats the request with the cookie. Only the first one restarts the wait, so a router
        that sends nothing but cookies is left like a silent one."""
        if self.identity is None or self.kind == HEARTBEAT or self.cookies == COOKIES_MAX:
            return
        self.offered = self.identity.session(self.agent, frame)
        self.cookies += 1
        self._encode(now)
        if self.cookies == 1:
            self.tries = 0
            self._try(now)
        else:
            self.emit(self.request)

    def _conflict(self, text: str, now: float) -> None:
        """Another endpoint claims the id. A new heartbeat shows that this agent lives."""
        if self.state != "registered":
            return
        if self._may_beat() and (not self.request or self.kind != REGISTER) and \
                self.pace.answers_conflict(now):
            self._heartbeat(now)
        if self.pace.tells_conflict(now):
            # Text from the network must not forge lines of a log.
            self.on_conflict("".join(each if each.isprintable() else "?" for each in text))

    def _acknowledged(self, frame: Frame, now: float) -> None:
        self.pace.renewed(now)
        told = dict(decode_tlvs(bytes(frame.payload))) if frame.payload else {}
        self.delays = 0
        # Without a key, an agent cannot be sure that another router takes it.
        may_try = self.kind == HEARTBEAT and self.identity is not None
        condition = condition_in(told) or WELL
        leaves = self.kind == HEARTBEAT and told.get(TLV_STATE) == bytes((STATES["draining"],))
        if leaves and not (may_try and condition == CUT_OFF):
            self._leave(now)
            return
        if self.kind == REGISTER:
            lease = told.get(TLV_LEASE)
            if lease is not None:
                self.pace.lease = int.from_bytes(lease, "big") / 1000 or NEVER
            if self.joined == self.router or not self.parts:
                self.session = self.offered
            if self.parts:
                self._ask(REGISTER, self.parts.pop(0), now)
                return
            self.registered_at = now
            self.refusals, self.refusal, self.on_trial = 0, None, False
            self.accepted = self.settings.offers()
            self.booking.end()
            if self.returning:
                self.joined_at, self.returning = now, False
            self._tell(None)
            if self.joined != self.router:
                self.trials.moved(self.router < self.joined, now)
                self.joined = self.router
                self.moved(self.router)
        else:
            self.pace.take_interval(told)
        self.next_at = self.pace.plan_beat(self.kind == HEARTBEAT, now)
        if self.booking.waits:
            self.next_at = min(self.next_at, self.booking.at)
        if self.state != "registered":
            self.state = "registered"
            self.changed("registered", None)
        if may_try:
            self._look_around(condition, leaves, now)

    def _tell(self, error: PosthasteError | None) -> None:
        acknowledged, self.acknowledged = self.acknowledged, []
        for callback in acknowledged:
            callback(error)

    def _repeat_at(self, request: bytes, at: float) -> None:
        self.request, self.next_at = request, at
        self.tries = self.cookies = 0

    def _deregistered(self, request: bytes, retry_at: float, now: float) -> None:
        """Closing does not wait long for a full router. The lease ends the registration then."""
        self.delays += 1
        if retry_at and not is_long_wait(retry_at, now) and self.delays < DELAYS_MAX:
            self._repeat_at(request, retry_at)
        else:
            self._close("closed", None)

    def _booked(self, frame: Frame, request: bytes, at: float, now: float) -> None:
        """The router is full, and has named a time for the register. That is no failure, unless
        it stays full and does not have the agent."""
        self.refusals = 0
        stays = self.booking.take(self.router, at, error_in(frame), now)
        if self.booking.times >= DELAYS_MAX and not self._may_beat():
            self._lose(error_in(frame))
            stays = self.routers == 1
        if not stays:
            self._ask_next(now)
        elif self._may_beat() and is_long_wait(at, now) and not self.tlvs.startswith(ADDS):
            self._heartbeat(now)  # the router has the agent, so heartbeats go on meanwhile
        else:
            self._repeat_at(request, at)

    def _delayed(self, frame: Frame, request: bytes, now: float) -> None:
        """For a refusal that ends by itself."""
        self.delays += 1
        if frame.performative == DRAINING:
            self.refusals += 1
        # A change of offers may wait while the router has the agent.
        has_agent = self.kind == REGISTER and self.state == "registered" and \
            not self.returning and not self.pace.may_have_lapsed(now)
        if frame.performative == DRAINING and self.refusals % self.routers:
            self._ask_next(now)  # until all have refused: then a pause
        elif self.delays >= DELAYS_MAX and not has_agent and frame.performative != DRAINING:
            self._lose(error_in(frame))
            self._ask_next(now, REFUSED_SECONDS if self.routers == 1 else 0.0)
        else:
            self._repeat_at(request, self.pace.plan_refused(now))

    def _refused(self, frame: Frame, now: float) -> None:
        error = error_in(frame)
        taken = isinstance(error, IdInUse)
        new_offers = self.settings.offers() - self.accepted
        if self.kind == HEARTBEAT and (error.code == SUPERSEDED or taken):
            self._close("taken", Closed(error.detail))
        elif self.kind == HEARTBEAT:
            self.returning = True  # the router has forgotten the agent, or its way has changed
            self.start(now)
        elif error.code == TOO_LARGE and not self.narrow:
            self.narrow = True
            self.start(now)
        elif taken and (self.state == "new" or not is_holder_down(frame)):
            self._close("refused", error)
        elif new_offers and self.state != "new":  # the previous offers may still be welcome
            self.settings.keep_only(self.accepted)
            self.on_offers_refused(error, new_offers)
            self.start(now)
        else:
            self._turned_away(error, now)

    def _turned_away(self, error: Refused, now: float) -> None:
        """Another router may have other rules, and those of this one may change."""
        self.refusals += 1
        self._lose(error)
        all_refused = self.refusals % self.routers == 0
        if all_refused and self.state == "new":
            self._close("refused", error)
        else:
            self._ask_next(now, ALL_REFUSED_SECONDS if all_refused else 0.0)

    def _close(self, state: str, error: PosthasteError | None) -> None:
        self.state = state
        self.booking.waits = False
        self.request = b""
        self.next_at = None
        self.changed(state, error)
        self._tell(error or Closed("the agent was closed"))
