# SPDX-License-Identifier: BSD-3-Clause
"""A program whose agent and calls have drawn options."""
import ctypes
import math
from functools import partial

from ..c_core import AgentOptions, Notify
from ..calls import data_of, number_of
from ..history import JOB
from ..processes import SlottedProcess
from ..wire import ACK, HEARTBEAT, REGISTER
from .draws import CALL_OPTIONS, REQUEST_OPTIONS

TOPIC = "news"
UNRELIABLE = b"unreliable"  # begins a message that may be lost or duplicated
BLOCKED = b"<blocked>"  # an operator may add a policy against it
BUSY_UNTIL = 14.0  # then handlers take no time, so that each backlog ends before the long timeouts
LARGE_BYTES = 500_000  # of drawn payloads for one caller, which keeps a history quick


class Program(SlottedProcess):
    draws = None  # each history sets it in a subclass

    def __init__(self, world, core, offers, like, link):
        draws = self.draws
        self.job_offer = draws.shared["pattern"] or JOB
        tenant = link.pop("tenant", "a" if offers or "revocation" in draws else "b")
        self.options = like.options if like else self._draw_options(world, tenant)
        self.lease = self.options.lease_ms / 1_000
        self.disturbed_at = -math.inf  # when its links or gates last lost a frame
        self.renewals = []  # (sent, acknowledged): the times of its registers and heartbeats
        self._renewal = None, 0.0  # the ids of the last one, and when it was first sent
        self.published = []  # (data, priority, traceparent)
        self._last_published = {}  # the number received, by publisher
        self._bytes_left = LARGE_BYTES
        if JOB in offers:
            rank = "" if draws.shared["pattern"] else draws.value("rank", "")
            offers = [self.job_offer + rank, *[TOPIC] * ("publish" in draws),
                      *(f"spare/{number:060}" for number in range(draws.value("more_offers", 0)))]
        super().__init__(world, partial(core, options=self.options), offers, like, link)
        self.id = bytes(self.core.c.ph_core_id(self.core.core))
        self.slots = (draws.shared["slots"] or "busy_pool" in draws) * bool(offers)
        if self.slots:
            self.set_slots(self.slots)
        self.set_queue_timeout(draws.shared["queue_timeout"] or 0)
        if draws.value("binding"):
            self.core.serve_a_binding()
        if (load := draws.value("load")) is not None:
            self.core.set_load(load)

    def _draw_options(self, world, tenant):
        value, cluster = self.draws.value, world.cluster
        options = AgentOptions(value("name"), value("lease_ms", 0),
                               min(value("mtu", 0), cluster.mtu))
        if value("key_file"):
            options.key_file = bytes(cluster.folder / f"{len(world.processes)}.key")
        if self.draws.shared["secret_file"]:
            options.secret_file = bytes(cluster.secret_files[tenant])
        if value("notify"):
            options.notify = Notify(lambda context, error, text: None)
        return options

    def kill(self):
        super().kill()
        self.set_slots(0)
        unread = self.core.unread()
        while (message := self.core.receive(self.clock.now)) is not None:
            unread -= not message.wants_reply
            if message.data[:7].isdigit() and self._capability_of(message) != TOPIC:
                self.queued_at_death.append(self.world.calls[number_of(message.data)])
        assert unread <= 0 and self.core.unread() == 0, "the count of unread messages is wrong"

    def is_open(self):
        return self.gone_at == math.inf

    def was_undisturbed(self, since):
        """Whether it has been running, and has lost no frames."""
        return self.is_open() and max(self.disturbed_at, self.stalled_until) < since and \
            self.registered_at < since and \
            not any(link.loss or link.dropped for link in (self.up, self.down))

    def _carry_up(self, router, datagram):
        if self.up.cut or self.down.cut:
            self.disturbed_at = self.clock.now
        if datagram[3] in (REGISTER, HEARTBEAT) and datagram[48:64] != self._renewal[0]:
            self._renewal = datagram[48:64], self.clock.now
        super()._carry_up(router, datagram)

    def _input(self, datagram, waited):
        if datagram[3] == ACK and datagram[48:64] == self._renewal[0]:
            self.renewals.append((self._renewal[1], self.clock.now))
        super()._input(datagram, waited)

    def lose_gate(self, router, seconds):
        self.disturbed_at = self.clock.now + seconds
        super().lose_gate(router, seconds)

    def call(self, call):
        """Replaces options of the call that the history has chosen."""
        names = {**CALL_OPTIONS, **(REQUEST_OPTIONS if call.is_request else {})}
        fixed = ("waits", "conversation", "failure", "answer_size", "parts") * call.gathers + \
            ("waits",) * (call.to == "mistyped") + ("size",) * bool(call.text) + \
            ("size", "answer_size", "headers") * (self._bytes_left <= 0)
        for name in names:
            if name not in fixed:
                setattr(call, name, self.draws.value(name, getattr(call, name)))
        if self.draws.value("defaults"):
            call.repeat, call.repeats_max, call.plain = "default", None, not call.is_request
        self._bytes_left -= call.size + call.answer_size * (1 + call.parts)
        if isinstance(call.to, bytes) and self.draws.applies("to_provider"):
            call.capability = JOB
        if call.conversation and self.draws.shared["conversation_names"]:
            call.conversation = self.core.c.ph_core_conversation(self.core.core,
                                                                 b"chat %d" % call.conversation)
        return super().call(call)

    def publish(self, sizes):
        context = self.draws.value("priority", 5), self.draws.value("traceparent", "")
        for size in sizes:
            data = data_of(100_000 * self.world.processes.index(self) + len(self.published), size)
            data += BLOCKED * (self.draws.random.random() < 0.02)
            self.published.append((data, *context))
            self.core.send_to_all(TOPIC, data, self.clock.now, *context)

    def _capability_of(self, message):
        return self.core.c.ph_capability(message.handle).decode()

    def _handle(self, message):
        library, traceparent = self.core.c, ctypes.create_string_buffer(56)
        library.ph_traceparent(message.handle, traceparent)
        context = library.ph_priority_of(message.handle), traceparent.value.decode()
        capability = self._capability_of(message)
        assert library.ph_is_publication(message.handle) == (capability == TOPIC)
        if message.data.startswith(UNRELIABLE):
            self.core.release(message.handle)
        elif capability == TOPIC:
            self._check_published(message.data, context)
            self.core.release(message.handle)
        else:
            call = self.world.calls[number_of(message.data)]
            assert context == (call.priority, call.traceparent), f"{call} came with {context}"
            assert call.text or capability in (call.to, call.capability), \
                f"{call} came for {capability!r}"
            super()._handle(message)
            assert self.running <= (self.slots or math.inf) or not self.is_open(), \
                f"{call} has started without a slot"

    def _check_published(self, data, context):
        publisher, number = divmod(number_of(data), 100_000)
        assert (data, *context) == self.world.processes[publisher].published[number]
        assert number > self._last_published.get(publisher, -1), "a published message came late"
        self._last_published[publisher] = number

    def _work_seconds(self, call):
        return call.work if self.clock.now < BUSY_UNTIL else 0
