# SPDX-License-Identifier: BSD-3-Clause
"""The Python core of release 0.2.0, an independent implementation of the protocol. It has the
methods of c_core.py."""
import collections
import importlib.util
import random
import sys
import uuid

from .calls import INBOX_BYTES, Received
from .wire import OVERLOADED

DRAINING, FAILURE, INFORM, REQUEST = 9, 0x07, 0x08, 0x13


def core_of(folder):
    """The class of the cores of the package in this folder, which gets a name of its own."""
    spec = importlib.util.spec_from_file_location("released_posthaste", folder / "__init__.py")
    package = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(package)
    return type("ReleasedCore", (ReleasedCore,), {"package": package})


class ReleasedCore:
    tells_each_outcome = True  # of messages

    def __init__(self, agent, offers, routers, seed, now):
        numbers = random.Random(seed)
        self.router = 0
        self.inbox = collections.deque()
        self.inbox_bytes = 0
        self.closing = False
        self.core = self.package.core.Core(
            agent, 1_472, routers, lambda *_: None, self._moved, self._accept, self._refusal,
            lambda: numbers.getrandbits(64))
        self.core.registration.settings.capabilities = offers
        self.core.registration.start(now)

    def refuse_reports_of_unsent_messages(self, error):
        """It would loop without end. Only a damaged number makes a receiver send such a report."""
        reports, conclude = self.core.reports, self.core.reports._conclude

        def checked(delivery, now):
            if delivery.state == self.package.reports.WAITING:
                raise error("the report covers a message that is not sent yet")
            conclude(delivery, now)
        reports._conclude = checked

    def _moved(self, router):
        self.router = router

    def _refusal(self, *_):
        return DRAINING if self.closing else OVERLOADED if self.inbox_bytes >= INBOX_BYTES else 0

    def _accept(self, arrival):
        self.inbox.append(arrival)
        self.inbox_bytes += len(arrival.data) + 64

    def input(self, datagram, now, waited):
        self.core.datagram(datagram, now, waited)

    def due(self, now):
        return self.core.due(now)

    def output(self):
        datagrams = [(self.router if datagram[3] == 1 else self.core.registration.router, datagram)
                     for datagram in self.core.outbox]
        self.core.outbox.clear()
        return datagrams

    def receive(self, now):
        while self.inbox:
            arrival = self.inbox.popleft()
            self.inbox_bytes -= len(arrival.data) + 64
            if self.is_wanted(arrival, now):
                return Received(arrival, arrival.data, arrival.headers or {},
                                arrival.frame.performative == REQUEST, arrival.missed)
        return None

    @staticmethod
    def is_wanted(arrival, now):
        return arrival.job is None or arrival.job.is_wanted(now)

    def release(self, arrival):
        pass

    def _to(self, call):
        to = uuid.UUID(bytes=call.to) if isinstance(call.to, bytes) else call.to
        return self.package.base.destination(to, call.strategy, False)

    def request(self, call, now):
        def answered(answer):
            if isinstance(answer, self.package.PosthasteError):
                call.fail(type(answer).__name__, answer.delivered)
            elif answer.frame.performative == FAILURE:
                call.fail("Failed", True)
            else:
                call.answer(answer.data, answer.headers or {})

        call.stream = self.package.streams.Parts(lambda: None) if call.parts else None
        call.handle = self.core.request(
            self._to(call), call.data, answered, now, conversation=call.conversation,
            timeout=call.timeout, headers=self.package.headers.encode_headers(call.headers),
            repeat=self.package.delivery.REPEATS[call.repeat], parts=call.stream)

    def next_part(self, call, now):
        return self.core.next_part(call.stream, now).data if call.stream.waiting else None

    def forget(self, call, now):
        self.core.forget(call.handle, now)

    def send(self, call, now):
        def done(error):
            call.fail(type(error).__name__, error.delivered) if error else call.answer(b"", {})

        self.core.send(self._to(call), call.data, now, conversation=call.conversation,
                       timeout=call.timeout, done=None if call.once else done)

    def send_to_all(self, name, data, now):
        self.core.send(self.package.base.destination(name, "sticky", True), data, now)

    def missed(self):
        return self.core.subscriptions.inlet.missed

    def reply(self, arrival, data, headers, last, now):
        self.core.reply(arrival, data, now, lambda _: None, INFORM,
                        self.package.headers.encode_headers(headers), last)

    @staticmethod
    def has_room(arrival):
        return not arrival.job.is_full()

    def drain(self, now):
        self.core.registration.settings.draining = True
        self.core.registration.start(now)

    def end(self, now):
        self.core.end(now)

    def has_ended(self):
        return bool(self.core.ended)

    def leftovers(self):
        core = self.core
        paths = core.deliveries.paths.values()
        return sum(map(len, (core.deliveries.open, core.arrivals.transfers, core.queries.open))) + \
            core.deliveries.unreported + core.deliveries.unreported_bytes + core.answers.bytes + \
            len(core.feeds.busy) + core.feeds.outlet.queued + \
            core.arrivals.orders.bytes + core.arrivals.room.bytes + \
            sum(path.flying + path.in_hand + len(path.deliveries) for path in paths)

    def close(self):
        pass
