# SPDX-License-Identifier: BSD-3-Clause
"""A model of routers with content policies, and a history in which some messages match them."""
import collections
import dataclasses
import struct
import uuid

from .calls import Call
from .history import JOB, LONG, SECONDS, History
from .routers import (
    ATTEMPT, ERROR, EXTENDED, FINAL, HEADER, NAMESPACE, OVERLOADED, UNAUTHORISED, WANT_ERROR,
    Cluster, read_tlvs)

DROPPED, DIVERTED, SCAN = b"<dropped>", b"<diverted>", "scan"
FRAGMENT, PACKED, ACKNOWLEDGE, REPORT, PROBE = 16, 32, 64, 128, 1024
REDIRECTED, FOLLOWS = 15, 1
TLV_NAME, TLV_FRAGMENT, TLV_REMOVED, TLV_STRUCK, TLV_BEGIN_AGAIN, TLV_STANDING = \
    1, 2, 255, 12, 13, 14


def verdict_on(data):
    return next((text for text in (DROPPED, DIVERTED) if text in data), None)


def records_in(payload):
    while payload:
        length = int.from_bytes(payload[:2], "big")
        head = 19 if length & 0x8000 else 2
        yield payload[head:head + (length & 0x7fff)]
        payload = payload[head + (length & 0x7fff):]


@dataclasses.dataclass
class Search:
    """Of one division of a long message."""
    at: tuple  # the router, and since when it has its policies
    fragments: dict = dataclasses.field(default_factory=dict)
    searched: int = 0
    tail: bytes = b""
    verdict: bytes | None = None
    last: bytes | None = None  # waits for the others


class Policies:
    """Puts itself before the forwarding of a cluster."""

    def __init__(self, cluster):
        self.cluster, self.clock = cluster, cluster.clock
        self.forward, cluster._forward = cluster._forward, self._judge
        self.struck_max = 63  # 0: the router does not name records
        self.loaded_at = 0.0
        self.active = True
        self.searches = {}
        self.errors = collections.Counter()  # by code

    def reload(self):
        self.loaded_at = self.clock.now

    def _since(self, router):
        return max(self.loaded_at, self.cluster.restarted_at[router])

    def _refuse(self, sender, header, code, tlvs=b"", always=False):
        flags = EXTENDED | header[7] & ATTEMPT | FINAL * (code == UNAUTHORISED)
        standing = int(1_000 * (self.clock.now - self._since(sender.router)))
        if always or header[7] & WANT_ERROR:
            self.errors[code] += 1
            self.cluster._answer(sender.process, sender.router, header, ERROR, code, flags,
                                 tlvs + struct.pack("!BBI", TLV_STANDING, 4, standing))

    def _pass(self, sender, datagram):
        self.forward(sender, HEADER.unpack_from(datagram), datagram)

    def _act(self, sender, datagram, verdict, always=False):
        header = HEADER.unpack_from(datagram)
        if verdict is None:
            self._pass(sender, datagram)
        elif verdict == DROPPED or header[7] & PACKED:
            self._refuse(sender, header, UNAUTHORISED, always=always)
        elif header[7] & ACKNOWLEDGE and not datagram[6] & FOLLOWS:
            self._refuse(sender, header, REDIRECTED, always=always)
        else:
            changed = bytearray(datagram)
            changed[5], changed[16:32] = 1, uuid.uuid5(NAMESPACE, SCAN).bytes
            if datagram[2] & 15 > 4 and datagram[64] == TLV_NAME:
                changed[64] = TLV_REMOVED
            Cluster._forward(self.cluster, sender, HEADER.unpack_from(changed), bytes(changed))

    def _judge(self, sender, header, datagram):
        flags, size = header[7], (header[1] & 15) * 16
        payload = datagram[size:]
        if not self.active or flags & (REPORT | PROBE) or \
                len(datagram) > self.cluster.datagram_bytes:
            self._pass(sender, datagram)
        elif flags & FRAGMENT:
            position = dict(read_tlvs(datagram[64:size]))[TLV_FRAGMENT]
            self._fragment(sender, header, datagram, payload, *struct.unpack("!HH", position))
        elif not flags & PACKED:
            self._act(sender, datagram, verdict_on(payload))
        elif struck := [place | 0x8000 * (verdict == DIVERTED) for place, verdict in
                        enumerate(map(verdict_on, records_in(payload))) if verdict]:
            struck = struck[:self.struck_max * bool(flags & ACKNOWLEDGE)]
            self._refuse(sender, header, UNAUTHORISED, bool(struck) * struct.pack(
                f"!BB{len(struck)}H", TLV_STRUCK, 2 * len(struck), *struck))
        else:
            self._pass(sender, datagram)

    def _fragment(self, sender, header, datagram, payload, index, count):
        here = sender.router, self._since(sender.router)
        search = self.searches.setdefault((*header[11:], count), Search(here))
        if search.at != here:
            self._refuse(sender, header, OVERLOADED, bytes((TLV_BEGIN_AGAIN, 0)))
            return
        assert search.fragments.setdefault(index, payload) == payload, "a repetition differs"
        was_decided = search.verdict is not None
        while search.verdict is None and search.searched in search.fragments:
            text = search.tail + search.fragments[search.searched]
            search.verdict, search.tail = verdict_on(text), text[-16:]
            search.searched += 1
        if search.verdict is None and search.searched < count and index == count - 1:
            search.last = datagram
            return
        self._act(sender, datagram, search.verdict, always=not was_decided)
        if search.verdict is None and search.searched == count and search.last is not None:
            last, search.last = search.last, None
            self._pass(sender, last)


class PolicedHistory(History):
    """Without `faults`, only the links are bad, and each outcome is certain."""

    def __init__(self, seed, cores, process=None, faults=True):
        self.faults = faults
        super().__init__(seed, cores, process)
        self.policies = Policies(self.world.cluster)
        self.policies.struck_max = self.random.choice((63, 63, 63, 1, 0))
        self.scanner = self._start([SCAN])
        for link in self.scanner.up, self.scanner.down:
            link.loss, link.jitter = self.steady.up.loss, self.steady.up.jitter
        for caller in self.callers:
            caller.call = self._planting(caller.call)
        for _ in range(3):
            self.clock.after(self.random.uniform(0, SECONDS), self._dense_burst)
        for _ in range(6 * faults):
            self.clock.after(self.random.uniform(0, SECONDS), self.policies.reload)

    def _fault(self):
        if self.faults:
            super()._fault()

    def _planting(self, call_of_process):
        def plant(call):
            random = self.random
            if call.size >= 100 and call.to != "mistyped" and random.random() < 0.1 and \
                    self.scanner.registered_at < self.clock.now:
                call.text = random.choice((DROPPED, DIVERTED))
                call.text_at = random.choice((8, call.size, random.randrange(8, call.size)))
            return call_of_process(call)
        return plant

    def _dense_burst(self):
        choice = self.random.choice
        caller, to = choice(self.callers), choice((JOB, self.steady.id, self.steady.id))
        conversation = choice((None, 1))
        for _ in range(500 if (to, conversation) == (JOB, None) else 80):
            caller.call(Call(to, choice((100, 100, 400)), is_request=False, timeout=LONG,
                             conversation=conversation))

    def check(self):
        for check in self.check_verdicts, self.check_errors, self.check_timeouts, self.check_memory:
            check()
        self.matched = [call for call in self.world.calls if call.text]
        self.world.calls = [call for call in self.world.calls if not call.text]
        for check in self.check_order, self.check_once, self.check_progress:
            check()

    def check_verdicts(self):
        for call in self.world.calls:
            takers = [process for _, process in call.begun]
            allowed = {b"": self.providers, DROPPED: [], DIVERTED: [self.scanner]}[call.text]
            assert all(each in allowed for each in takers), f"{call} has passed its policy"
            if self.faults or call.outcome == "cancelled" or call.timeout not in (LONG, None):
                continue
            if call.text == DIVERTED and call.repeat != "never":
                assert len(takers) == 1, f"{call} was not redirected once"
                assert call.outcome in ("ok", "some failed"), f"{call} ended with {call.outcome}"
            elif call.text == DROPPED and call.timeout:
                # A pack that goes apart may have had a verdict on its way.
                outcomes = ("Refused", "Gone")[:1 + (not self.policies.struck_max)]
                assert call.outcome in outcomes, f"{call} has ended with {call.outcome}"
