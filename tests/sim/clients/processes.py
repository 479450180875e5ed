# SPDX-License-Identifier: BSD-3-Clause
"""Hosts, and the programs that run on them."""
import hashlib
import math
import os

from .calls import data_of, number_of
from .network import LOOKAHEAD, Clock, Link
from .routers import LEASE_SECONDS, Cluster

LOOK_SECONDS = 0.005  # a program that waits for room or for a part looks again


class World:
    """`core`: the class of its agents' cores. `settings`: for Cluster."""

    def __init__(self, seed, core, process=None, routers=2, lease=LEASE_SECONDS, **settings):
        self.process = process or Process
        self.clock = Clock(seed)
        self.cluster = Cluster(self.clock, seed, routers, lease, **settings)
        self.script = self.cluster.script
        self.core = core
        self.calls = []
        self.seed, self.digest = seed, hashlib.sha256()  # of all datagrams and outcomes
        self.processes = self.cluster.processes

    def start(self, offers=(), like=None, core=None, **link):
        """A new agent; or the next process with the id of another one."""
        self.processes.append(self.process(self, core or self.core, [*offers], like, link))
        return self.processes[-1]

    def settle(self, seconds=40.0):
        """Runs until all calls have ended."""
        waiting = [*self.calls]

        def ended():
            while waiting and (waiting[-1].outcome or not waiting[-1].process.alive):
                waiting.pop()
            return not waiting
        assert ended() or self.clock.run(seconds, ended), f"{waiting[-1]} has not ended"

    def _print_digest(self):
        """Two builds that behave alike give the same lines; see tests/README.md."""
        self.digest.update(repr([(call.outcome, call.delivered, call.ended_at)
                                 for call in self.calls]).encode())
        line = f"seed {self.seed}: digest {self.digest.hexdigest()[:16]}"
        print(line)
        if path := os.environ.get("POSTHASTE_DIGESTS"):
            with open(path, "a", encoding="utf-8") as file:
                file.write(f"{os.environ.get('PYTEST_CURRENT_TEST')} {line}\n")

    def close(self):
        self._print_digest()
        for process in self.processes:
            process.core.close()
        self.cluster.close()


class Process:
    lease = 0  # the seconds that it asks for; 0: the routers' default
    queue_timeout = 0  # seconds; 0: none

    def __init__(self, world, core, offers, like, link):
        self.world, self.clock, self.offers = world, world.clock, offers
        random = self.clock.random
        self.id = like.id if like else random.randbytes(8) + b"\x80" + random.randbytes(7)
        self.up, self.down = (like.up, like.down) if like else \
            (Link(self.clock, **link), Link(self.clock, **link))
        self.alive = True
        self.registered_at = self.gone_at = math.inf
        self.lapsed = False  # routers have forgotten it, without a deregistration
        self.forgotten = False  # it has lapsed because its router has restarted
        self.seen_dead = False  # a caller was told that it is stopped
        self.gave_up_offer = False  # by a withdrawal or a handover
        self.stalled_until = 0.0
        self.stalls = []  # (from, until)
        self.reads_at = 0.0  # its program takes no message before
        self.read_pause = 0.0
        self.socket = []
        self.received = []  # calls
        self.queued_at_death = []  # calls that it had accepted, but not begun
        self.wake_at = math.inf
        self.core = core(self.id, offers, len(world.cluster.up), random.getrandbits(32),
                         self.clock.now)
        if like is None:
            self.core.c.set_new_id(self.core.core)
        self._wake(self.clock.now)

    # What happens to it.

    def kill(self):
        self.alive, self.gone_at = False, min(self.gone_at, self.clock.now)

    def stall(self, seconds):
        self.stalled_until = max(self.stalled_until, self.clock.now + seconds)
        self.stalls.append((self.clock.now, self.stalled_until))

    def carry_down(self, router, datagram):
        self.down.carry(len(datagram), self._reach_host, router, datagram, passed=LOOKAHEAD)

    def _reach_host(self, router, datagram):
        if not self.alive:
            self.up.carry(56, self.world.cluster.send, self, router, datagram, True)
        elif datagram:  # with an empty one, a router tests whether the port is open
            self._arrive(datagram)

    def _arrive(self, datagram):
        self.socket.append((datagram, self.clock.now))
        self._wake(self.clock.now + 0.000_05)  # datagrams are read in batches

    def _wake(self, at):
        if at < self.wake_at:
            self.wake_at = at
            self.clock.at(at, self._serve, at)

    def later(self, seconds, action, *arguments):
        """A step of its program."""
        def act():
            if self.alive and self.clock.now < self.stalled_until:
                self.clock.at(self.stalled_until, act)
            elif self.alive:
                action(*arguments)
                self._settle()
        self.clock.after(seconds, act)

    def _serve(self, at):
        if at != self.wake_at or not self.alive:
            return
        self.wake_at, now = math.inf, self.clock.now
        if now < self.stalled_until:
            self._wake(self.stalled_until)
            return
        datagrams, self.socket = self.socket, []
        for datagram, came_at in datagrams:
            self._input(datagram, now - came_at)
        while now >= self.reads_at and (message := self.core.receive(now)) is not None:
            self.reads_at = now + self.read_pause
            self._handle(message)
        if self.reads_at > now:
            self._wake(self.reads_at)
        self._settle()

    def _input(self, datagram, waited):
        self.core.input(datagram, self.clock.now, waited)

    def _settle(self):
        due = self.core.due(self.clock.now)
        for router, datagram in self.core.output():
            assert len(datagram) <= self.world.cluster.mtu - 28
            self.world.digest.update(b"%r %d %b" % (self.clock.now, router, datagram))
            self._carry_up(router, datagram)
        if due is not None:
            self._wake(max(due, self.clock.now + 0.000_002))

    def _carry_up(self, router, datagram):
        self.up.carry(len(datagram), self.world.cluster.receive, self, router, datagram)

    # Its program.

    def call(self, call):
        call.begin(len(self.world.calls), self)
        self.world.calls.append(call)
        core = self.core
        start = core.gather if call.gathers else core.request if call.is_request else core.send
        start(call, self.clock.now)
        if call.parts:
            self.later(0.0, self._read_part, call)
        self._settle()
        return call

    def cancel(self, call):
        if call.outcome is None:
            self.core.forget(call, self.clock.now)
            call.fail("cancelled", None)

    def _read_part(self, call):
        if call.outcome == "cancelled":
            return
        if (part := self.core.next_part(call, self.clock.now)) is not None:
            assert part == data_of(call.parts_taken, call.answer_size), f"a wrong part of {call}"
            call.parts_taken += 1
            self.later(call.part_pause, self._read_part, call)
        elif call.outcome is None:
            self.later(LOOK_SECONDS, self._read_part, call)

    def _handle(self, message):
        call = self.world.calls[number_of(message.data)]
        assert (message.data, message.headers) == (call.data, call.headers), call
        assert message.wants_reply == call.is_request
        call.begun.append((self.clock.now, self))
        self.received.append(call)
        if call.is_request:
            self.later(self._work_seconds(call), self._answer, call, message.handle, 0)
        else:
            self.core.release(message.handle)

    def _work_seconds(self, call):
        return call.work

    def _failure_code(self, call):
        return call.failure

    def _answer(self, call, request, sent):
        now = self.clock.now
        while sent < call.parts and self.core.is_wanted(request, now):
            if not self.core.has_room(request):
                self.later(LOOK_SECONDS, self._answer, call, request, sent)
                return
            self.core.reply(request, data_of(sent, call.answer_size), {}, False, now)
            call.parts_sent = sent = sent + 1
            call.parts_ahead = max(call.parts_ahead, sent - call.parts_taken)
        call.was_wanted = self.core.is_wanted(request, now)
        if (code := self._failure_code(call)) is None:
            data = data_of(call.number, call.answer_size)
            if ahead := call.joined_bytes * (call.was_wanted and not call.parts):
                self.core.reply(request, data[:ahead], {}, False, now)
            self.core.reply(request, data[ahead:], call.headers, True, now)
        else:
            self.core.fail(request, code, now)
        self.core.release(request)


class SlottedProcess(Process):
    """A program that may limit how many requests it handles at once."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.running = self.most_running = 0  # requests

    def set_slots(self, slots):
        self.core.c.ph_core_set_slots(self.core.core, slots)

    def set_queue_timeout(self, seconds):
        self.queue_timeout = seconds
        self.core.c.ph_core_set_queue_timeout(self.core.core, round(seconds * 1e6))

    def _settle(self):
        """A reply or an expired request may have freed a slot."""
        now = self.clock.now
        while self.offers and now >= self.reads_at and (message := self.core.receive(now)):
            self._handle(message)
        super()._settle()

    def _handle(self, message):
        super()._handle(message)
        self.running += message.wants_reply
        self.most_running = max(self.most_running, self.running)

    def _answer(self, call, request, sent):
        super()._answer(call, request, sent)
        self.running -= request not in self.core.held
