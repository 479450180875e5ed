# SPDX-License-Identifier: BSD-3-Clause
"""The client's core, as processes.py drives it."""
import ctypes
import dataclasses
from ctypes import POINTER, byref, c_bool, c_char_p, c_int, c_size_t, c_uint, c_uint64, c_void_p

from .calls import Received, number_of

OK, CLOSED, PENDING, NEVER = 0, 102, 114, 2**64 - 1
MESSAGE, ANSWER, STATE, CHANGED, LOST = 0, 1, 2, 3, 10  # kinds of events
ONCE, ACKNOWLEDGE, UNACKNOWLEDGED = range(3)
ERRORS = {1: "UnknownAgent", 2: "NoProvider", 3: "NoProvider", 7: "Refused", 100: "NoAnswer",
          101: "Failed", 102: "Closed", 110: "Gone", 111: "NoAnswer", 118: "Incomplete",
          119: "Incomplete"}
DELIVERED = None, False, True  # enum delivered
REPEATS = ("default", "never", "if-silent", "if-gone")
STRATEGIES = ("sticky", "priority", "weighted", "least-loaded")
Id = ctypes.c_ubyte * 16


def structure(**fields):
    return type("Structure", (ctypes.Structure,), {"_fields_": [*fields.items()]})


Address = structure(id=Id, addressing=ctypes.c_ubyte, capability=ctypes.c_char * 101)
Header = structure(name=c_char_p, value=c_char_p)
Context = structure(conversation=c_uint64, traceparent=c_char_p, headers=POINTER(Header),
                    repeat=c_int)
Options = structure(id=Id, name=c_char_p, capabilities=POINTER(c_char_p),
                    lease_ms=ctypes.c_uint32, port=ctypes.c_uint16, mtu=ctypes.c_uint16,
                    spread=ctypes.c_bool)
Notify = ctypes.CFUNCTYPE(None, c_void_p, c_int, c_char_p)
Identity = structure(key_file=c_char_p, secret_file=c_char_p, notify=Notify, context=c_void_p)
Message = structure(source=Id, to=Id, conversation=c_uint64, number=c_uint64,
                    performative=ctypes.c_ubyte, bytes=c_size_t, data=c_void_p)
Event = structure(kind=c_int, error=c_int, ticket=c_uint64, state=c_int, message=POINTER(Message))
IdValue = structure(bytes=Id)  # ctypes cannot return an array
Gathered = structure(provider=Id, error=c_int, answer=POINTER(Message))
P, SIZE, TIME = c_void_p, c_size_t, c_uint64
PROTOTYPES = {
    "seed_entropy": (None, TIME), "ph_core_new": (P, P, c_uint, TIME), "ph_core_delete": (None, P),
    "ph_core_input_late": (c_bool, P, P, SIZE, TIME, TIME), "ph_core_due": (TIME, P, TIME),
    "ph_core_input_from": (c_bool, P, P, SIZE, c_uint64, TIME, TIME), "ph_core_socket": (c_uint, P),
    "ph_core_output_to": (SIZE, P, P, P), "ph_core_event": (c_bool, P, P),
    "ph_to_any": (Address, P, c_int), "ph_free": (None, P), "ph_wants_reply": (c_bool, P),
    "ph_core_request_in": (TIME, P, P, P, SIZE, P, TIME, TIME),
    "ph_core_stream": (TIME, P, P, P, SIZE, P, TIME, TIME),
    "ph_core_next_part": (c_int, P, TIME, P, TIME), "ph_core_forget": (None, P, TIME, TIME),
    "ph_core_send_in": (c_int, P, P, P, SIZE, P, c_int, TIME),
    "ph_core_reply_with": (c_int, P, P, P, SIZE, P, TIME),
    "ph_core_reply_part": (c_int, P, P, P, SIZE, P, TIME), "ph_core_has_room": (c_bool, P, P),
    "ph_core_deadline": (TIME, P), "ph_core_drain": (c_int, P, TIME),
    "ph_core_set_load": (c_int, P, c_uint, ctypes.c_uint32), "ph_core_end": (None, P, TIME),
    "ph_to_all": (Address, P), "ph_missed": (c_uint64, P), "ph_core_missed": (c_uint64, P),
    "ph_core_outages": (c_uint64, P), "ph_core_set_slots": (None, P, c_uint),
    "ph_core_set_queue_timeout": (None, P, TIME),
    "ph_core_hand_over": (c_int, P, TIME), "ph_core_fail": (c_int, P, P, c_char_p, P, TIME),
    "ph_core_last_capability": (c_char_p, P), "ph_core_last_provider": (IdValue, P),
    "ph_core_unreported": (SIZE, P), "ph_core_failure": (c_int, P),
    "ph_next_header": (c_bool, P, P), "ph_may_have_arrived": (c_bool, c_int),
    "ph_core_offer": (c_int, P, c_char_p, TIME), "ph_core_withdraw": (c_int, P, c_char_p, TIME),
    "return_request": (None, P, P, TIME),
    "withdraw_for_good": (c_int, P, c_char_p, TIME),
    "ph_core_providers": (TIME, P, c_char_p, TIME, TIME),
    "ph_core_known_providers": (TIME, P, c_char_p, TIME, TIME),
    "ph_core_gather": (TIME, P, c_char_p, P, SIZE, P, TIME, TIME),
    "ph_core_gather_with_priority": (TIME, P, c_char_p, P, SIZE, P, c_int, TIME, TIME),
    "ph_with_priority": (Address, Address, c_int), "ph_priority_of": (c_int, P),
    "next_gathered": (c_int, P, TIME, P), "ph_core_finish": (None, P, TIME, TIME),
    "send_with_receipt": (TIME, P, P, P, SIZE, P, TIME, TIME), "ph_wait_for": (Address, Address),
    "next_event_delivered": (c_int, P), "stream_delivered": (c_int, P, TIME),
    "copies_field": (ctypes.c_int64, P, TIME, TIME, c_char_p),
    "presence_field": (ctypes.c_int64, P, c_char_p, c_char_p),
    "ph_core_next_gathered": (c_bool, P, TIME, P), "serve_a_binding": (None, P),
    "first_train_of": (c_uint, P, SIZE), "has_ended": (c_bool, P),
    "first_shared_train_of": (SIZE, P, SIZE, c_bool, P), "indexed_deliveries_of": (SIZE, P),
    "offer_sharing": (None, P), "siphash_of": (c_uint64, P, c_uint64),
    "pubsub_entries_of": (SIZE, P), "set_jumbo_bytes": (None, P, c_uint),
    "leftovers_of": (SIZE, P), "set_burst_frames": (None, P, c_uint),
    "ph_core_unread": (SIZE, P), "set_new_id": (None, P), "can_send": (c_bool, P, P, TIME),
    "ph_is_publication": (c_bool, P),
    "begin_plain_flush": (c_uint, P, TIME), "is_flushing_plain": (c_bool, P, c_uint),
    "set_inbox_bytes": (None, P, SIZE),
    "connection_step": (c_int, P, P, c_uint, P), "connection_used": (None, P, P, TIME),
    "connection_heard": (None, P), "connection_changed": (None, P, P, c_uint, c_int, TIME),
    "ph_core_new_as": (P, P, P, c_uint, TIME), "ph_core_id": (IdValue, P),
    "ph_to_provider": (Address, IdValue, c_char_p), "ph_capability": (c_char_p, P),
    "ph_traceparent": (c_bool, P, P), "ph_core_conversation": (c_uint64, P, c_char_p),
    "ph_core_tenant_of": (TIME, P, IdValue, TIME, TIME), "ph_core_receive_datagrams": (None, P, P),
    "ph_core_send_datagram": (c_int, P, P, TIME), "ph_core_datagram_bytes": (SIZE, P, IdValue),
    "ph_core_datagrams_wait_until": (TIME, P, TIME), "begin_flush": (None, P, TIME),
    "window_after_loss": (ctypes.c_double, ctypes.c_double, ctypes.c_double)}


def core_of(path):
    """The class of the cores of this library."""
    library = ctypes.CDLL(str(path))
    for name, (result, *arguments) in PROTOTYPES.items():
        function = getattr(library, name)
        function.restype, function.argtypes = result, arguments
    return type("CCore", (CCore,), {"c": library})


def name_of(error):
    return ERRORS.get(error, str(error))


def micro(seconds):
    return round(seconds * 1e6)


def header_list(headers):
    return (Header * (len(headers) + 1))(*((name.encode(), value.encode())
                                           for name, value in headers.items()))


@dataclasses.dataclass
class AgentOptions:
    """Members of ph_options and ph_identity."""
    name: bytes | None = None
    lease_ms: int = 0
    mtu: int = 0
    key_file: bytes | None = None  # the agent then has the id of its key
    secret_file: bytes | None = None
    notify: object = dataclasses.field(default_factory=Notify)


class CCore:
    tells_each_outcome = True  # of messages, by receipts. False: they are sent as by ph_send()
    is_draining = False

    def __init__(self, agent, offers, routers, seed, now, options=AgentOptions()):
        self.c.seed_entropy(seed)
        names = (c_char_p * (len(offers) + 1))(*(name.encode() for name in offers))
        self.core = self.c.ph_core_new_as(
            byref(Options(Id() if options.key_file else Id(*agent), options.name, names,
                          options.lease_ms, 0, options.mtu)),
            byref(Identity(options.key_file, options.secret_file, options.notify)), routers,
            micro(now))
        assert self.core, f"no core can be opened with {options}"
        self.c.offer_sharing(self.core)
        self.c.set_jumbo_bytes(self.core, 8_972)
        self.requests = {}  # by ticket; also gatherings, and messages with receipts
        self.messages = []  # other acknowledged ones on their way
        self.plain = {}  # by number: plain messages on their way, whose failures are events
        self.failures = []  # (time, error) of some of them
        self.states = []  # as reported to the program
        self.change_results = []  # of the events PH_CHANGED
        self.held = set()  # addresses of messages

    def input(self, datagram, now, waited):
        return self.c.ph_core_input_late(self.core, datagram, len(datagram), micro(now - waited),
                                         micro(now))

    def input_from(self, datagram, source, now, waited):
        return self.c.ph_core_input_from(self.core, bytes(datagram), len(datagram), source,
                                         micro(now - waited), micro(now))

    def due(self, now):
        due = self.c.ph_core_due(self.core, micro(now))
        if self.requests or self.plain:  # so this is a caller, which waits for no messages
            while (stray := self.receive(now)) is not None:
                self.release(stray.handle)
        if self.plain and not self.c.ph_core_unreported(self.core):
            while self.plain:
                self.plain.popitem()[1].answer(b"", {})
        if self.messages:
            self._end_messages(now)
        return None if due == NEVER else due / 1e6

    def _end_messages(self, now):
        """The library tells only whether all have arrived, and the error of one that has not."""
        if error := self.c.ph_core_failure(self.core):
            self.failures.append((now, name_of(error)))
        if not self.c.ph_core_unreported(self.core):
            while self.messages:
                call = self.messages.pop()
                call.failures = self.failures
                call.fail("some failed", None) if self.failures else call.answer(b"", {})
            self.failures = []

    def output(self):
        datagram, router, datagrams = c_void_p(), c_uint(), []
        while size := self.c.ph_core_output_to(self.core, byref(datagram), byref(router)):
            datagrams.append((router.value, ctypes.string_at(datagram, size)))
        return datagrams

    def _read(self, message):
        header, headers = Header(), {}
        while self.c.ph_next_header(message, byref(header)):
            name, value = (text.decode(errors="replace") for text in (header.name, header.value))
            headers[name] = value
        return ctypes.string_at(message[0].data, message[0].bytes), headers

    def _take_gathered(self, ticket):
        each = Gathered()
        while (delivered := self.c.next_gathered(self.core, ticket, byref(each))) >= 0:
            yield bytes(each.provider), *(("ok", self._read(each.answer)) if each.error == OK else
                                          (name_of(each.error), DELIVERED[delivered]))
            self.c.ph_free(each.answer)
        assert not self.c.ph_core_next_gathered(self.core, ticket, byref(each))

    def _end(self, call, error, answer, delivered):
        del self.requests[call.handle]
        if error != OK:
            name = name_of(error)
            assert self.c.ph_may_have_arrived(error) or not call.begun, f"{call} has arrived"
            if name == "Failed":
                text, headers = self._read(answer)
                assert ("unbegun" in headers) == (DELIVERED[delivered] is False)
                if b"queue timeout" in text:
                    assert headers["code"] == "overloaded"
                    name = "Rejected"
            call.fail(name, DELIVERED[delivered])
        elif call.gathers:
            call.gather([*self._take_gathered(call.handle)])
        else:
            call.answer(*self._read(answer) if call.is_request else (b"", {}))
        self.c.ph_free(answer)

    def _lose(self, event, delivered):
        data, _ = self._read(event.message)
        self.c.ph_free(event.message)
        for _ in range(event.ticket):
            end = 4 + int.from_bytes(data[:4], "big")
            message, data = data[4:end], data[end:]
            if message[:7].isdigit() and (call := self.plain.pop(number_of(message), None)):
                assert message == call.data
                call.fail(name_of(event.error), DELIVERED[delivered])
        assert not data

    def receive(self, now):
        event = Event()
        if not self.requests and not self.plain:
            self.c.ph_core_due(self.core, micro(now))  # it tells the time
        while True:
            delivered = self.c.next_event_delivered(self.core)
            if not self.c.ph_core_event(self.core, byref(event)):
                return None
            if event.kind == ANSWER:
                assert event.ticket in self.requests, "a call has ended twice"
                self._end(self.requests[event.ticket], event.error, event.message, delivered)
            elif event.kind == LOST:
                self._lose(event, delivered)
            elif event.kind == STATE:
                self.states.append(event.state)
            elif event.kind == CHANGED:
                self.change_results.append(event.error)
            elif event.kind != MESSAGE:
                self.c.ph_free(event.message)
            else:
                address = ctypes.addressof(event.message[0])
                self.held.add(address)
                return Received(address, *self._read(event.message), self.c.ph_wants_reply(address),
                                self.c.ph_missed(address))

    def is_wanted(self, request, now):
        return micro(now) < self.c.ph_core_deadline(request)

    def release(self, message):
        self.held.remove(message)
        self.c.ph_free(message)

    def _address(self, call):
        if isinstance(call.to, str):
            return self.c.ph_to_any(call.to.encode(), STRATEGIES.index(call.strategy))
        if call.capability:
            return self.c.ph_to_provider(IdValue(Id(*call.to)), call.capability.encode())
        return Address(Id(*call.to))

    def _arguments(self, call):
        to = self._address(call)
        to = self.c.ph_with_priority(self.c.ph_wait_for(to) if call.waits else to, call.priority)
        context = Context(call.conversation or 0, call.traceparent.encode() or None,
                          header_list(call.headers) if call.headers else None,
                          REPEATS.index(call.repeat))
        if call.repeats_max is not None:
            context.repeat = self.c.ph_repeat_up_to(context.repeat, call.repeats_max)
        return self.core, byref(to), call.data, len(call.data), byref(context)

    def request(self, call, now):
        start = self.c.ph_core_stream if call.parts else self.c.ph_core_request_in
        self._start(start, call, now)

    def gather(self, call, now):
        def start(core, _, data, size, context, *times):
            message = core, call.to.encode(), data, size, context
            return self.c.ph_core_gather(*message, *times) if call.priority == 5 else \
                self.c.ph_core_gather_with_priority(*message, call.priority, *times)
        self._start(start, call, now)

    def _start(self, start, call, now):
        call.handle = start(*self._arguments(call), micro(call.timeout), micro(now))
        assert call.handle
        self.requests[call.handle] = call

    def next_part(self, call, now):
        part = POINTER(Message)()
        delivered = self.c.stream_delivered(self.core, call.handle)
        error = self.c.ph_core_next_part(self.core, call.handle, byref(part), micro(now))
        if error == OK and call.parts_taken < call.parts:
            data = self._read(part)[0]
            self.c.ph_free(part)
            return data
        if error != PENDING:
            self._end(call, error, part, delivered)
        return None

    def forget(self, call, now):
        del self.requests[call.handle]
        self.c.ph_core_forget(self.core, call.handle, micro(now))

    def send(self, call, now):
        flags = UNACKNOWLEDGED if call.bare else ONCE if call.plain else ACKNOWLEDGE
        if self.tells_each_outcome and flags == ACKNOWLEDGE:
            self._start(self.c.send_with_receipt, call, now)
            return
        call.timeout = None  # it has none
        if self.tells_each_outcome and flags == ONCE:
            self.serve_a_binding()
            self.plain[call.number] = call
        elif not call.bare:
            self.messages.append(call)
        assert self.c.ph_core_send_in(*self._arguments(call), flags, micro(now)) == OK

    def can_send(self, call, now):
        """Whether a program's send() of this plain message would return without waiting."""
        return self.c.can_send(self.core, byref(self._address(call)), micro(now))

    def unread(self):
        return self.c.ph_core_unread(self.core)

    def send_to_all(self, name, data, now, priority=5, traceparent=""):
        to = self.c.ph_with_priority(self.c.ph_to_all(name.encode()), priority)
        context = byref(Context(0, traceparent.encode())) if traceparent else None
        assert self.c.ph_core_send_in(self.core, byref(to), data, len(data), context, 0,
                                      micro(now)) == OK

    def failure(self):
        return self.c.ph_core_failure(self.core)

    def offer(self, name, now):
        assert self.c.ph_core_offer(self.core, name.encode(), micro(now)) == OK

    def withdraw(self, name, now):
        return self.c.ph_core_withdraw(self.core, name.encode(), micro(now))

    def missed(self):
        return self.c.ph_core_missed(self.core)

    def outages(self):
        return self.c.ph_core_outages(self.core)

    def reply(self, request, data, headers, last, now):
        send = self.c.ph_core_reply_with if last else self.c.ph_core_reply_part
        assert send(self.core, request, data, len(data), header_list(headers), micro(now)) == \
            (CLOSED if self.has_ended() else OK)

    def fail(self, request, code, now):
        assert self.c.ph_core_fail(self.core, request, b"failed", code.encode(), micro(now)) == \
            (CLOSED if self.has_ended() else OK)

    def return_request(self, request, now):
        """As a closing agent does with a request that no handler has started."""
        self.c.return_request(self.core, request, micro(now))
        self.release(request)

    def has_room(self, request):
        return self.c.ph_core_has_room(self.core, request)

    def drain(self, now, handover=False):
        self.is_draining = True
        drain = self.c.ph_core_hand_over if handover else self.c.ph_core_drain
        assert drain(self.core, micro(now)) in (OK, CLOSED)  # CLOSED: it is deregistering

    def set_load(self, per_mille):
        assert self.c.ph_core_set_load(self.core, per_mille, per_mille) == OK

    def end(self, now):
        self.c.ph_core_end(self.core, micro(now))

    def finish(self, timeout, now):
        self.c.ph_core_finish(self.core, micro(timeout), micro(now))

    def serve_a_binding(self):
        self.c.serve_a_binding(self.core)

    def has_ended(self):
        return self.c.has_ended(self.core)

    def leftovers(self):
        return self.c.leftovers_of(self.core)

    def close(self):
        for message in [*self.held]:
            self.release(message)
        self.c.ph_core_delete(self.core)
