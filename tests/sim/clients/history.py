# SPDX-License-Identifier: BSD-3-Clause
"""A seeded history of calls and faults, and the contract of routing/agent-protocol.md as checks."""
import collections
import math

from .calls import Call
from .processes import LOOK_SECONDS, World
from .routers import LEASE_SECONDS
from .wire import REGISTER

SECONDS = 6.0  # of calls and faults
LONG = 25.0  # a timeout that outlasts all faults
SLACK = 0.002  # seconds by which a timer may be late
NEWS_SECONDS = 2.0  # a search after a move asks about so much time before its message
RETRIES = 2  # of a call that allows retries and gives no number
JOB = "job"


class History:
    def __init__(self, seed, core, process=None, lease=LEASE_SECONDS):
        self.world = world = self._make_world(seed, core, process, lease)
        self.clock, self.random = world.clock, world.clock.random
        self.callers = [self._start() for _ in range(2)]
        self.providers = [self._start([JOB]) for _ in range(3)]
        self.steady = self.providers[0]  # is never killed or drained
        self.had_silence = False
        self.clock.run(2.5)
        self._spoil_links()
        for _ in range(self.random.randrange(1, 6)):
            self.clock.after(self.random.uniform(0, SECONDS), self._fault)
        for _ in range(40):
            self.clock.after(self.random.uniform(0, SECONDS), self._burst)

    def _make_world(self, seed, core, process, lease):
        return World(seed, core, process, lease=lease)

    def crowd(self):
        """Routers tell the longest interval that the lease allows, and are full for a while."""
        cluster, script = self.world.cluster, self.world.script
        script.idle_seconds = 15
        for router in range(len(cluster.up)):
            self.clock.after(self.random.uniform(0, SECONDS / 2), script.waits.setdefault,
                             (router, REGISTER), self.random.choice((0.1, 2)))
        self.clock.after(SECONDS, script.waits.clear)
        return self

    def without_receipts(self):
        """The core sends messages as for a C program: it tells only whether all have arrived."""
        for caller in self.callers:
            caller.core.tells_each_outcome = False
        return self

    def stream(self):
        """Callers also send streams that are long enough for packs."""
        for _ in range(3):
            self.clock.after(self.random.uniform(0, SECONDS), self._stream)
        return self

    def _stream(self):
        choice = self.random.choice
        caller, conversation = choice(self.callers), choice((None, None, 1))
        strategy, pause = choice(("sticky", "weighted")), choice((0, 0.000_1))
        for number in range(200 if conversation else 700):
            caller.later(number * pause, caller.call, Call(
                JOB, choice((8, 100, 100, 400)), is_request=False, timeout=LONG,
                conversation=conversation, strategy="sticky" if conversation else strategy))
        if choice((False, True)):
            self.clock.after(choice((0.001, 0.01, 0.05)), self._fault)

    def _start(self, offers=(), like=None):
        return self.world.start(offers, like,
                                delay=self.random.choice((0.0001, 0.0001, 0.005, 0.03)))

    def _spoil_links(self):
        choice = self.random.choice
        full = self.world.cluster.mtu - 28
        self.world.script.datagram_bytes = choice((full, full, full, 1_300))
        loss = choice((0, 0, 0.01, 0.05))
        for process in self.world.processes:
            for link in (process.up, process.down):
                link.loss, link.copies = loss, choice((0, 0, 0.02))
                link.jitter = choice((0, 0, 0.003))
                link.bits_per_second, link.queue = choice(((1e10, 1), (1e10, 1), (2e7, 0.02)))

    def _fault(self):
        random, cluster = self.random, self.world.cluster
        living = [each for each in self.providers if each.alive]
        victim, seconds = random.choice(living), random.uniform(0.05, 2.5)
        kind = random.choice(("kill", "restart", "join", "stall", "slow", "drain", "cut", "router"))
        self.had_silence |= kind in ("join", "stall", "cut", "router")
        if kind in ("kill", "restart") and victim is not self.steady:
            victim.kill()
            if kind == "restart":
                self.providers.append(self._start([JOB], victim))
        elif kind == "join":
            victim.stall(seconds)
            self.clock.after(seconds / 4, lambda: self.providers.append(self._start([JOB])))
        elif kind == "stall":
            victim.stall(2 * seconds)
        elif kind == "slow":
            victim.reads_at = self.clock.now + seconds
        elif kind == "drain" and victim is not self.steady:
            victim.later(0.0, lambda: victim.core.drain(self.clock.now))
        elif kind == "cut":
            process = random.choice(living + self.callers)
            link = random.choice((process.up, process.down))
            link.cut = True
            self.clock.after(seconds, setattr, link, "cut", False)
        elif kind == "router" and all(cluster.up):
            router = random.randrange(len(cluster.up))
            cluster.crash(router)
            self.clock.after(seconds, cluster.restart, router)

    def _burst(self):
        random, choice = self.random, self.random.choice
        caller = choice(self.callers)
        to = choice((JOB, JOB, JOB, choice(self.providers).id, choice(self.providers).id))
        to = "mistyped" if random.random() < 0.03 else to
        conversation = choice((None, None, 1, 2))
        for _ in range(choice((1, 1, 3, 12))):
            call = Call(to, choice((8, 8, 200, 1_392, 3_000, 3_000, 60_000)),
                        is_request=random.random() < 0.6, timeout=choice((LONG, LONG, LONG, 0.3)),
                        conversation=conversation)
            if call.is_request:
                call.work, call.answer_size = choice((0, 0, 0.02, 1.5)), choice((8, 8, 8, 20_000))
                call.repeat = choice(("if-gone",) * 4 + ("never", "if-silent"))
                call.strategy = choice(("sticky", "sticky", "weighted"))
                call.headers = choice(({}, {}, {}, {"number": "1", "text": "ä b"}))
                call.parts = choice((0,) * 9 + (3 if call.answer_size > 8 else 40,))
                if random.random() < 0.05:
                    caller.later(random.uniform(0, 0.1), caller.cancel, call)
            caller.call(call)

    def run(self):
        try:
            self.clock.run(SECONDS)
            self.world.settle(LONG + 45)
            self.clock.run(70)
            self.check()
        finally:
            self.world.close()
        return self

    def check(self):
        for check in (self.check_order, self.check_once, self.check_errors, self.check_timeouts,
                      self.check_progress, self.check_memory):
            check()

    @staticmethod
    def _conversation(call):
        """None: the call is a conversation of its own."""
        if call.conversation is None and (call.is_request or isinstance(call.to, str) or
                                          call.capability):
            return None
        return call.process, call.to, call.conversation

    def _was_queued_at_restart(self, call):
        """Whether an earlier process of its provider has died with it, so that it was retried."""
        provider = call.begun[0][1]
        return any(each.id == provider.id and call in each.queued_at_death
                   for each in self.providers)

    def check_order(self):
        """But for requests that are done again: they have had their turn. One that leaves a silent
        provider may pass those that must stay."""
        for process in self.providers:
            last = collections.defaultdict(lambda: -1)
            for call in process.received:
                may_leave = call.repeat == "if-silent" and self._retries_of(call) != 0
                if (key := self._conversation(call)) and call.begun[0][1] is process and \
                        not self._was_queued_at_restart(call):
                    latest = max(last[key, False], last[key, may_leave])
                    assert latest < call.number, f"{latest} has overtaken {call}"
                    last[key, may_leave] = call.number

    def check_once(self):
        conversations = collections.defaultdict(list)
        for call in self.world.calls:
            processes = [process for _, process in call.begun]
            assert len(set(processes)) == len(processes), f"a process got {call} twice"
            assert len(processes) <= 1 + self._retries_of(call), f"{call} was retried too often"
            if call.repeat == "if-silent":
                continue
            for (_, first), (at, _) in zip(call.begun, call.begun[1:]):
                assert first.gone_at <= at, f"{call} was begun twice, and the first provider lives"
            if (key := self._conversation(call)) and call.outcome == "ok" and call.begun:
                conversations[key].append((call.begun[-1], call))
        for begun in conversations.values():
            for (before, earlier), (after, call) in zip(begun, begun[1:]):
                is_late_retry = len(earlier.begun) > 1 and before[0] > after[0]
                (_, first), (at, second) = (after, before) if is_late_retry else (before, after)
                assert first is second or first.gone_at <= at or first.lapsed or \
                    first.gave_up_offer or second.gone_at < math.inf, \
                    f"{call} has changed its conversation's provider"

    def check_errors(self):
        for call in self.world.calls:
            # Only a crash of the receiver that has accepted it excuses a plain message.
            unread = not call.is_request and any(
                not (call.plain or each.alive) and each.gone_at > call.started_at or
                call in each.queued_at_death for each in self.providers)
            assert call.begun or call.outcome != "ok" or unread, f"{call} is said to have arrived"
            assert not call.begun or call.delivered is not False, \
                f"{call} was delivered, and has ended with {call.outcome}"
            assert call.begun or call.delivered is not True, \
                f"{call} was not delivered, and has ended with {call.outcome}"
            assert call.outcome != "ok" or call.parts_taken == call.parts, f"{call} lacks parts"

    def check_timeouts(self):
        for call in self.world.calls:
            if call.is_request:
                deadline = call.started_at + call.timeout
                slack = SLACK + LOOK_SECONDS * bool(call.parts)
                slack += call.parts_taken * call.part_pause  # these parts came in time
                assert call.ended_at <= deadline + slack, f"{call} is late"
                for at, _ in call.begun:  # the way there may take 0.11 s
                    assert at <= deadline + 0.12, f"{call} was begun when nobody waited for it"
            elif call.timeout:
                # The messages of a pack share a deadline.
                seconds = call.ended_at - call.started_at
                assert seconds <= call.timeout + 0.01 + SLACK, f"{call} is late"
                assert call.outcome != "NoAnswer" or seconds >= call.timeout - 0.01, \
                    f"{call} was given up early"

    @staticmethod
    def _retries_of(call):
        if not call.is_request:
            return 0 if call.plain else RETRIES
        if call.repeats_max is None:
            return 0 if call.repeat in ("default", "never") else RETRIES
        return 0 if call.repeat == "never" else call.repeats_max

    def _has_no_witness(self, call):
        """Whether the call has failed as incomplete after every router had lost its memory of the
        providers that may have it."""
        return any(error == "Incomplete" and call.started_at <= until and
                   all(any(call.started_at - NEWS_SECONDS < at < until for at in starts)
                       for starts in self.world.cluster.restarted_at)
                   for until, error in [(call.ended_at, call.outcome), *call.failures])

    def check_progress(self):
        """A call with enough time fails only if a provider has gone, or does not exist. An agent
        whose lease has ended does not exist."""
        gone = {process.id for process in self.providers if process.gone_at < math.inf}
        departures = sum(process.gone_at < math.inf for process in self.providers)
        # A death that no router has seen is silence.
        lapsed = any(each.lapsed and (each.alive or not each.seen_dead)
                     for each in self.world.processes)
        for call in self.world.calls:
            if call.to == "mistyped":
                assert call.outcome != "ok"
            elif call.outcome == "Failed" and call.failure is not None:
                assert call.begun, f"{call} has failed without its handler"
            elif call.outcome == "Rejected":
                assert 0 < self.steady.queue_timeout <= call.ended_at - call.started_at, \
                    f"{call} was rejected early"
            elif call.capability and any(each.id == call.to and each.gave_up_offer
                                         for each in self.providers):
                pass  # that offer no longer exists
            elif any(each.id == call.to and each.registered_at > call.started_at
                     for each in self.providers):
                pass  # it did not exist yet
            elif self._has_no_witness(call):
                assert call.delivered is None
            elif gone and self.had_silence and (call.outcome, call.delivered) == ("NoAnswer", None):
                pass  # a provider has vanished while the message was not reported
            elif gone and self.had_silence and call.conversation and call.delivered is False and \
                    call.timeout and call.ended_at > call.started_at + call.timeout - 0.01:
                pass  # it has waited behind such a message of its conversation
            elif call.timeout is None:  # a message without a receipt
                assert call.begun or lapsed or call.to in gone or gone and call.to == JOB, \
                    f"{call} has not arrived"
            elif call.timeout == LONG and call.outcome not in ("ok", "cancelled") and not lapsed:
                assert call.to in gone or gone and call.parts or \
                    departures > self._retries_of(call), \
                    f"{call} has ended with {call.outcome}"

    def check_memory(self):
        for process in self.world.processes:
            assert not process.alive or not process.core.leftovers()
