# SPDX-License-Identifier: BSD-3-Clause
"""Real routers in the simulator, at the ends of the links, and what their answers tell a test."""
import collections
import dataclasses
import signal
import uuid
from functools import partial
from typing import NamedTuple

from lab.router import AdminError
from lab.site import R1, R2, R3
from sim.sites.laboratory import VirtualLaboratory
from sim.sites.virtual_site import VirtualSite

from .network import LOOKAHEAD
from .script import TLV_STATE, Script
from .wire import (
    ACK, COOKIE, DEREGISTER, ERROR, HEARTBEAT, MESSAGE, NO_PROVIDER, REGISTER, RUNNING, tlvs_of)

ENDPOINTS = [(address, 4747) for address in (R1, R2, R3)]
HOST, TLV_COOKIE = "10.7.0.11", 44
SETTLE_SECONDS, LEASE_SECONDS = 2.5, 3
OPEN_SITE = {"port edge": dict.fromkeys(("identity", "source_check", "gateway", "shared_address",
                                         "shared_address_priority")),
             "cluster": {"routers_max": 4}, "dataplane": {"rx_descriptors": 512},
             **dict.fromkeys(("store", "policy passwords", "tenant a", "tenant b"))}
# With tokens and tags. Tenant b is for callers, and tenant a for providers.
SECURED_SITE = {**OPEN_SITE,
                "port edge": {**OPEN_SITE["port edge"], "identity": "token", "source_check": "tag"},
                "tenant a": {"ids": None, "capabilities": None, "accept_from": "a, b"},
                "tenant b": {"ids": None, "capabilities": None, "accept_from": "b"}}


@dataclasses.dataclass
class Session:
    process: object
    router: int
    state: int
    renewed_at: float


class Request(NamedTuple):
    at: float
    process: object
    router: int
    kind: int
    tlvs: dict


class Cluster:
    build = None  # the folder with the simulator; conftest.py sets it
    mtu = 1_500  # of the routers and their networks

    def __init__(self, clock, seed, routers, lease, changes=OPEN_SITE):
        self.clock, self.lease = clock, lease
        self.script = Script()
        self.up = [True] * routers
        self.crashed_at = []
        self.restarted_at = [[] for _ in range(routers)]
        self.sessions = {}  # by id, as routers have acknowledged them
        self.requests = []  # all that were sent to a router, but not again with a new cookie
        self.errors = collections.Counter()  # of routers, by code
        self.processes = []
        self._sockets = {}  # by process, or by its connection
        self._heirs = {}  # by the process whose socket has passed to (another, its port)
        self._cookies = {}  # the router that has just given one to a process
        self._states = {}  # in the last register of each process
        self._destinations = {}  # of messages, by conversation and number
        self._lab = lab = VirtualLaboratory(self.build, seed)
        lab.clock.do("set_switch", latency=1e-6)
        changes = {**changes, "agents": {"lease_default_ms": round(1_000 * lease)}}
        self._site = VirtualSite(lab, changes, routers)
        if self.mtu != 1_500:
            self._set_mtu()
        self._site.start()
        self.folder, self.secret_files = lab.folder, self._site.secret_files
        self._routers = [*self._site.routers.values()]
        self._ahead = lab.clock.now() - clock.now
        clock.advance_routers = self._advance

    def _set_mtu(self):
        site = self._site
        self.script.datagram_bytes = self.mtu - 28
        site.host()
        site.set_port_of(1, mtu=self.mtu)
        for network in ("edge", "fabric"):
            site.faults.port_mtu(self.mtu, network)
            for number in site.numbers:
                site.configure(number, {f"port {network}": {"mtu": self.mtu}})

    def close(self):
        ended = [router.log_text() for router, up in zip(self._routers, self.up)
                 if up and not router.running]
        self._lab.close()
        assert not ended, f"a router has ended: {ended[0]}"

    # What happens to routers.

    def crash(self, router):
        self._catch_up()
        self.up[router] = False
        self.crashed_at.append(self.clock.now)
        self._routers[router].process.kill()

    def drain(self, router):
        self._catch_up()
        self.up[router] = False
        self._routers[router].signal(signal.SIGTERM)

    def cut_off(self, router):
        self._catch_up()
        return self._site.faults.cut(router + 1, "fabric", "mgmt")

    def restart(self, router):
        self.crash(router)
        self.up[router] = True
        self.restarted_at[router].append(self.clock.now)
        self._routers[router].launch()
        self.sessions = {agent: session for agent, session in self.sessions.items()
                         if session.router != router}
        self.clock.after(SETTLE_SECONDS, self._note_forgotten)

    def reload(self, changes):
        """The changes hold after about 20 ms."""
        self._catch_up()
        for number, router in self._site.routers.items():
            self._site.configure(number, changes)
            router.signal(signal.SIGHUP)

    def set_lease(self, seconds):
        self.lease = seconds
        self.reload({"agents": {"lease_default_ms": 1_000 * seconds}})

    def forbid(self, ending, **keys):
        """A policy drops the messages that end so."""
        expression = "".join(f"\\x{byte:02x}" for byte in ending) + "$"
        self.reload({"policy ending": {"expression": expression, "action": "drop", **keys}})
        self.clock.run(1)

    def command(self, verb, process):
        """As `posthastectl agent VERB ID`."""
        self._catch_up()
        router = self._routers[self.sessions[process.id].router]
        router.command("agent", verb, uuid.UUID(bytes=process.id))

    def try_command(self, verb, process):
        """False: the agent's router is down, or does not have it."""
        session = self.sessions.get(process.id)
        if session is None or not self.up[session.router]:
            return False
        try:
            self.command(verb, process)
        except AdminError:
            return False
        return True

    def metrics(self):
        """The text of all routers that are up."""
        self._catch_up()
        return "".join(router.command("show", "metrics")["text"]
                       for router, up in zip(self._routers, self.up) if up)

    def _advance(self, until):
        self._lab.sockets.exchange(until + self._ahead, LOOKAHEAD)
        return self._lab.clock.now() - self._ahead

    def _catch_up(self):
        self._advance(self.clock.now)

    # Datagrams.

    def receive(self, process, router, datagram, way=None):
        """`way`: it has the socket and takes the answers, in place of the process."""
        if datagram[3] == MESSAGE:
            self._destinations[datagram[48:64]] = datagram[16:32]
        elif self._cookies.pop(process, None) != router or TLV_COOKIE not in tlvs_of(datagram):
            tlvs = tlvs_of(datagram)
            self.requests.append(Request(self.clock.now, process, router, datagram[3], tlvs))
            if datagram[3] == REGISTER:
                self._states[process] = tlvs.get(TLV_STATE, [RUNNING])[0]
        answers = self.script.answers(router, datagram) if self.up[router] else None
        if answers is None:
            self.send(process, router, datagram, False, way)
        for answer in answers or ():
            (way or process).carry_down(router, answer)

    def send(self, process, router, datagram, is_refused=False, way=None):
        sockets, way = self._lab.sockets, way or process
        if way not in self._sockets:
            self._sockets[way], _ = sockets.open(self._site.host().name, (HOST, 0),
                                                 partial(self._take, process, way))
        sockets.send(self._sockets[way], datagram, ENDPOINTS[router],
                     self.clock.now + self._ahead, is_refused)

    def has_socket(self, process):
        return process in self._sockets

    def pass_port(self, former, process, way):
        """The process gets the socket of a dead one, for as long as `way` is its `port`."""
        self._sockets[way], self._heirs[former] = self._sockets[former], (process, way)

    def _take(self, process, way, at, datagram, peer):
        heir, port = self._heirs.get(way, (None, None))
        if heir is not None and heir.alive and heir.port is port:
            process, way = heir, port
        self.clock.at(at - self._ahead + LOOKAHEAD, self._pass_down, process, way,
                      ENDPOINTS.index(peer), datagram)

    def _pass_down(self, process, way, router, datagram):
        if datagram and datagram[3] != MESSAGE:
            self._note_answer(process, router, datagram)
            datagram = self.script.change(router, datagram)
        way.carry_down(router, datagram)

    def _note_answer(self, process, router, answer):
        kind, code, now = answer[3], answer[4], self.clock.now
        if kind == ERROR:
            self.errors[code] += 1
            about = self.sessions.get(self._destinations.get(answer[48:64]))
            if code == NO_PROVIDER and about is not None:
                about.process.seen_dead = True
        elif kind == COOKIE:
            self._cookies[process] = router
        elif kind == ACK and code == DEREGISTER:
            self.sessions.pop(process.id, None)
        elif kind == ACK and code == REGISTER:
            process.registered_at = min(process.registered_at, now)
            self.sessions[process.id] = Session(process, router, self._states[process], now)
            self._watch_lease(self.sessions[process.id])
        elif kind == ACK and code == HEARTBEAT and process.id in self.sessions:
            self.sessions[process.id].renewed_at = now

    def _watch_lease(self, session):
        if self.sessions.get(session.process.id) is not session:
            return
        ends_at = session.renewed_at + (session.process.lease or self.lease)
        if self.clock.now < ends_at:
            self.clock.at(ends_at, self._watch_lease, session)
        elif self.up[session.router]:
            del self.sessions[session.process.id]
            session.process.lapsed = True

    def _note_forgotten(self):
        for process in self.processes:
            if process.id not in self.sessions:
                process.forgotten |= not process.lapsed
                process.lapsed = True
