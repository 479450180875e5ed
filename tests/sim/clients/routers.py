# SPDX-License-Identifier: BSD-3-Clause
"""A model of a cluster, by routing/wire-format.md. It remembers no conversation, so a repetition
goes to another provider whenever that is allowed."""
import dataclasses
import struct
import uuid
import zlib
from typing import NamedTuple

from frames import HEADER, read_tlvs
from harness import NAMESPACE, ROUTER

MESSAGE, REGISTER, HEARTBEAT, DEREGISTER, QUERY, QUERY_REPLY, ACK, ERROR = 1, *range(16, 23)
HELLO, COOKIE, MALFORMED, OVERLOADED, TO_PROVIDER = 23, 24, 6, 10, 0x80
UNKNOWN_AGENT, UNKNOWN_CAPABILITY, NO_PROVIDER, UNAUTHORISED, TOO_LARGE = 1, 2, 3, 7, 11
WANT_ERROR, EXTENDED, UNREACHABLE, UNSETTLED, ATTEMPT = 1, 256, 512, 1024, 0x7000
FINAL = 32768
RUNNING, DRAINING, STOPPED = 1, 2, 3
SETTLE_SECONDS, LEASE_SECONDS = 2.5, 3


@dataclasses.dataclass
class Session:
    process: object
    router: int
    offers: set
    state: int
    renewed_at: float


class Request(NamedTuple):
    at: float
    process: object
    router: int
    kind: int
    tlvs: dict


class Cluster:
    def __init__(self, clock, routers=2):
        self.clock = clock
        self.up = [True] * routers
        self.crashed_at = [0.0] * routers
        self.restarted_at = [0.0] * routers
        self.sessions = {}
        self.datagram_bytes = 1_472
        self.tells_limit = False  # in the error too-large
        self.forbidden = None  # a policy drops frames that end so
        self.knows_packs = True  # for a capability; routers of earlier releases do not
        self.lease = LEASE_SECONDS
        self.idle_seconds = 0  # the interval that routers tell; 0: none
        self.leaving = set()  # routers that say that they shut down
        self.waits = {}  # by router and type: the seconds that it names instead of serving
        self.greets = False  # routers answer a hello
        self.requests = []  # all that were sent to a router
        self.version = 0  # of the providers
        self.unsettled_until = 0.0
        self.processes = []
        self.tenants = {}  # names by id

    def crash(self, router):
        self.up[router] = False
        self.crashed_at[router] = self.clock.now

    def restart(self, router):
        self.up[router], self.restarted_at[router] = True, self.clock.now
        self.sessions = {agent: session for agent, session in self.sessions.items()
                         if session.router != router}
        self.unsettled_until = self.clock.now + SETTLE_SECONDS
        self.clock.at(self.unsettled_until, self._settle)

    def _settle(self):
        for process in self.processes:
            if process.id not in self.sessions:
                process.lapsed = True

    def receive(self, process, router, datagram):
        header = HEADER.unpack_from(datagram)
        kind, source = header[2], header[11]
        payload = datagram[(header[1] & 15) * 16:]
        session = self.sessions.get(source)
        if kind != MESSAGE:
            self.requests.append(
                Request(self.clock.now, process, router, kind, dict(read_tlvs(payload))))
        if not self.up[router]:
            return
        if (router, kind) in self.waits:
            self._answer(process, router, header, ERROR, OVERLOADED, EXTENDED, struct.pack(
                "!BBBBBI", 5, 1, OVERLOADED, 51, 4, round(1_000 * self.waits[router, kind])))
        elif kind == HELLO and self.greets:
            self._answer(process, router, header, COOKIE, 0, payload=bytes((49, 1, 0)))
        elif kind == REGISTER:
            self._register(process, router, payload)
            self._answer(process, router, header, ACK, kind,
                         payload=struct.pack("!BBI", 33, 4, round(1_000 * self.lease)))
        elif session is None or session.process is not process or session.router != router:
            self._refuse(process, router, header, UNAUTHORISED)
        elif kind == MESSAGE:
            self._forward(session, header, datagram)
        elif kind == QUERY and (about := dict(read_tlvs(payload)).get(15)):
            name = self.tenants.get(about, b"")
            self._answer(process, router, header, QUERY_REPLY, 0, EXTENDED,
                         bytes((16, len(name))) + name)
        elif kind == QUERY:
            self._list(session, header, dict(read_tlvs(payload)))
        else:
            session.renewed_at = self.clock.now
            if kind == DEREGISTER:
                del self.sessions[source]
                self.version += 1
            told = struct.pack("!BBI", 50, 4, round(1_000 * self.idle_seconds))
            leaves = bytes((34, 1, DRAINING)) * (router in self.leaving)
            self._answer(process, router, header, ACK, kind,
                         payload=told * bool(self.idle_seconds) + leaves)

    def _register(self, process, router, payload):
        tlvs = [*read_tlvs(payload)]
        names = [value[4:] if kind == 36 else value for kind, value in tlvs if kind in (1, 36)]
        if process.alive:
            process.registered_at = min(process.registered_at, self.clock.now)
            self.sessions[process.id] = Session(
                process, router, {uuid.uuid5(NAMESPACE, name.decode()).bytes for name in names},
                dict(tlvs).get(34, [RUNNING])[0], self.clock.now)
            self.version += 1
            self._watch_lease(self.sessions[process.id])

    def _watch_lease(self, session):
        if self.sessions.get(session.process.id) is not session:
            return
        if self.clock.now < session.renewed_at + self.lease:
            self.clock.at(session.renewed_at + self.lease, self._watch_lease, session)
        elif self.up[session.router]:
            del self.sessions[session.process.id]
            session.process.lapsed = True
            self.version += 1

    def _answer(self, process, router, header, kind, performative, flags=0, payload=b""):
        process.carry_down(router, HEADER.pack(
            0x5048, 0x14, kind, performative, 0, 0x50, 8, flags, len(payload), 0, header[11],
            ROUTER, *header[12:]) + payload)

    def _flags(self):
        return EXTENDED | (UNSETTLED if self.clock.now < self.unsettled_until else 0)

    def _refuse(self, process, router, header, code, flags=EXTENDED):
        if header[2] != MESSAGE or header[7] & WANT_ERROR:
            limit = struct.pack("!BBH", 9, 2, self.datagram_bytes)
            self._answer(process, router, header, ERROR, code, flags | header[7] & ATTEMPT,
                         limit if code == TOO_LARGE and self.tells_limit else b"")

    def _available(self, session):
        return session.state == RUNNING and self.up[session.router]

    def _forward(self, sender, header, datagram):
        addressing, destination, conversation = header[4], header[10], header[12]
        code, flags = 0, self._flags()
        if len(datagram) > self.datagram_bytes:
            code, flags = TOO_LARGE, EXTENDED
        elif addressing == TO_PROVIDER and not self.knows_packs:
            code, flags = MALFORMED, EXTENDED
        elif self.forbidden and (self.forbidden in datagram if addressing == TO_PROVIDER else
                                 datagram.endswith(self.forbidden)):
            code, flags = UNAUTHORISED, EXTENDED | FINAL
        elif addressing & 15:
            known = [each for each in self.sessions.values() if destination in each.offers]
            salt = conversation, self.version if addressing >> 4 else 0
            target = max(filter(self._available, known), default=None, key=lambda each: zlib.crc32(
                repr((each.process.id, salt)).encode()) * 0x9e3779b1 % 2**32)
            if target is None:
                code = NO_PROVIDER if known else UNKNOWN_CAPABILITY
                flags |= UNREACHABLE * any(each.state == RUNNING for each in known)
        elif (target := self.sessions.get(destination)) is None:
            code = UNKNOWN_AGENT
        elif not self.up[target.router]:
            code, flags = UNKNOWN_AGENT, flags | UNREACHABLE
        elif target.state == STOPPED:
            code, flags = NO_PROVIDER, EXTENDED
            target.process.seen_dead = True
        if code:
            self._refuse(sender.process, sender.router, header, code, flags)
        else:
            target.process.carry_down(target.router, datagram)

    def port_unreachable(self, process):
        session = self.sessions.get(process.id)
        if session is not None and session.process is process and session.state != STOPPED:
            session.state = STOPPED
            self.version += 1

    def _list(self, asker, header, tlvs):
        capability = uuid.uuid5(NAMESPACE, tlvs[1].decode()).bytes
        flags = tlvs.get(40, b"\0")[0]
        since = self.clock.now - int.from_bytes(tlvs.get(48, b"\xff" * 4), "big") / 1_000
        payload = b"".join(
            struct.pack("!BB16sHHHBB", 38, 24, agent, 50, 100, 0, each.state, 0)
            for agent, each in self.sessions.items() if capability in each.offers and (
                not flags & 4 if self._available(each) else flags & 1) and (
                self.up[each.router] or self.crashed_at[each.router] >= since))
        self._answer(asker.process, asker.router, header, QUERY_REPLY, 0, self._flags(), payload)
