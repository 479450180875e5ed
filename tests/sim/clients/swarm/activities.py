# SPDX-License-Identifier: BSD-3-Clause
"""What programs may do beside the calls of their history. Each activity plans its steps and its
own checks when the history begins."""
import ctypes
import itertools
from ctypes import POINTER, byref, c_bool, c_size_t, c_uint64, c_void_p

from ..c_core import OK, Id, IdValue, micro, structure
from ..calls import Call
from ..history import JOB, LONG, SECONDS
from ..ports import Outsider
from .draws import SIZES
from .program import UNRELIABLE

CALM_SECONDS = SECONDS + 14  # all faults are over, and all agents are registered again
Datagram = structure(peer=Id, conversation=c_uint64, answers=c_bool, data=c_void_p, bytes=c_size_t)
OnDatagram = ctypes.CFUNCTYPE(None, c_void_p, POINTER(Datagram))
OnRefusal = ctypes.CFUNCTYPE(None, c_void_p, c_void_p)
Receiver = structure(datagram=OnDatagram, refusal=OnRefusal, context=c_void_p)


class Query:
    """A question to the router, which CCore ends like a call."""
    is_request, gathers, begun = True, False, ()

    def __init__(self, process, function, about):
        self.data = self.error = None
        self.handle = function(process.core.core, about, micro(3), micro(process.clock.now))
        process.core.requests[self.handle] = self

    def answer(self, data, _):
        self.data = data

    def fail(self, error, _):
        self.error = error


def busy_pool(history):
    """One caller keeps more requests in flight than the providers have slots."""
    random, clock, caller = history.random, history.clock, history.callers[0]
    end, calls = clock.now + SECONDS, []

    def refill():
        calls[:] = [call for call in calls if call.outcome is None]
        for _ in range(min(4, 12 - len(calls))):
            calls.append(caller.call(Call(JOB, timeout=LONG, work=random.uniform(0.06, 0.3))))
        if clock.now < end:
            caller.later(0.1, refill)
    caller.later(0, refill)


def changing_offers(history):
    """An agent serves one name per session. In the end, routers list only its last name."""
    clock, random, asker = history.clock, history.random, history.callers[1]
    process = random.choice(history.providers[:3])
    core, end, period = process.core, clock.now + SECONDS, random.choice((0.025, 0.3, 1, 1.3))
    names, queries = [], []

    def change():
        if process.is_open() and clock.now < end:
            names.append(f"session/{len(names)}")
            core.offer(names[-1] + history.draws.value("rank", ""), clock.now)
            for name in names[-2:-1]:
                assert core.withdraw(name, clock.now) == OK
            process.later(period, change)

    def check():
        if process.is_open() and len(queries) == 2 and not core.is_draining:
            assert {*core.change_results} == {OK}, f"changes ended with {core.change_results}"
            assert [process.id in (each.data or b"") for each in queries] == [False, True], \
                "routers do not have the last offers"
    process.later(0, change)
    asker.later(CALM_SECONDS, lambda: queries.extend(
        Query(asker, core.c.ph_core_providers, name.encode()) for name in names[-2:]))
    clock.after(CALM_SECONDS + 4, check)


def withdrawal(history):
    def withdraw(process):
        core, process.gave_up_offer = process.core, True
        core.withdraw(process.job_offer, history.clock.now)
        process.later(history.random.choice((0, 0.05, 2)), lambda: process.is_open() and
                      core.offer(process.job_offer, history.clock.now))
    history.plan(withdraw, history.providers[1:3])


def handover(history):
    def hand_over(process):
        process.gave_up_offer = True
        process.core.drain(history.clock.now, handover=True)
    history.plan(hand_over, history.providers[1:3])


def graceful_exit(history):
    def drain(process):
        process.core.drain(history.clock.now)
        process.later(history.random.choice((0, 0.05, 1)), close, process)

    def close(process):
        if process.is_open():
            process.gone_at = history.clock.now
            process.core.finish(LONG, history.clock.now)
    history.plan(drain, history.providers[1:3])


def abrupt_end(history):
    def end(process):
        process.gone_at = history.clock.now
        process.core.end(history.clock.now)
        process.later(0.2, process.kill)
    history.plan(end, history.providers[1:3])


def crash(history):
    """A provider dies just before the next turn of a conversation that it serves."""
    def converse(caller):
        first = caller.call(Call(JOB, timeout=LONG, work=2, conversation=4))
        caller.later(0.4, kill_provider_of, first)
        caller.later(0.45, caller.call, Call(JOB, timeout=LONG, conversation=4))

    def kill_provider_of(call):
        for _, process in call.begun:
            if process in history.providers[1:]:
                process.kill()
    history.plan(converse, history.callers)


def port_reuse(history):
    """A provider dies, and an agent with the same offers gets its UDP port for a while."""
    world, random = history.world, history.random

    def replace(process):
        if world.cluster.has_socket(process):
            process.kill()
            history.had_silence = True
            heir = Outsider(world, world.core, process.offers, None, {"delay": process.up.delay})
            heir.inherit(process).has_fixed_port = random.random() < 0.7
            history.clock.after(random.choice((0.1, 1.5)), heir.end)
    history.plan(replace, history.providers[1:3])


def publish(history):
    choice = history.random.choice
    history.plan(lambda process: process.publish(
        choice(([8], [100] * 80, [choice(SIZES[:-1]) for _ in range(5)]))), history.callers, 6)


def flush(history):
    history.plan(lambda process: process.core.c.begin_flush(process.core.core,
                                                            micro(history.clock.now)),
                 history.world.processes, 6)


def send_once(history):
    choice, value = history.random.choice, history.draws.value

    def send(process):
        call = Call(choice((JOB, choice(history.providers).id)), is_request=False, bare=True,
                    conversation=choice((None, 5)), priority=value("priority", 5),
                    traceparent=value("traceparent", ""), headers=value("headers", {}))
        call.data = UNRELIABLE.ljust(choice((8, 100, *SIZES[:-2])))
        for _ in range(choice((1, 150)) if len(call.data) < 500 and not call.headers else 2):
            process.core.send(call, history.clock.now)
    history.plan(send, history.callers, 6)


def datagrams(history):
    received, choice = [], history.random.choice
    history.receiver = Receiver(  # the callbacks must outlast the cores
        OnDatagram(lambda _, it: received.append(ctypes.string_at(it[0].data, it[0].bytes))),
        OnRefusal(lambda *_: None))
    for process in history.world.processes:
        process.core.c.ph_core_receive_datagrams(process.core.core, byref(history.receiver))

    def send(process):
        library, core, now = process.core.c, process.core.core, micro(history.clock.now)
        peer = Id(*choice(history.world.processes).id)
        data = UNRELIABLE.ljust(choice((8, library.ph_core_datagram_bytes(core, IdValue(peer)))))
        datagram = Datagram(peer, 6, choice((False, True)), ctypes.cast(data, c_void_p), len(data))
        if library.ph_core_datagrams_wait_until(core, now) <= now:
            assert library.ph_core_send_datagram(core, byref(datagram), now) == OK

    def check():
        assert {data.rstrip() for data in received} <= {UNRELIABLE}, "a datagram was damaged"
    history.plan(send, history.world.processes, 20)
    history.clock.after(CALM_SECONDS, check)


def queries(history):
    asked = []

    def ask(process):
        library = process.core.c
        providers = library.ph_core_known_providers if len(asked) % 2 else library.ph_core_providers
        asked.append((Query(process, library.ph_core_tenant_of, IdValue(Id(*history.steady.id))),
                      Query(process, providers, JOB.encode())))

    def check():
        assert all(each.error or each.data is not None for each in itertools.chain(*asked))
        tenant = b"a" if history.draws.shared["secret_file"] else b""
        assert {each.data for each, _ in asked} <= {tenant, None}, "a query named a wrong tenant"
    history.plan(ask, history.callers, 4)
    history.clock.after(CALM_SECONDS, check)


def slow_reader(history):
    """A caller reads a stream that exceeds its buffer more slowly than the provider writes it."""
    history.plan(lambda caller: caller.call(Call(JOB, timeout=LONG, parts=300, part_pause=0.01)),
                 history.callers)


ACTIVITIES = (busy_pool, changing_offers, publish, flush, send_once, datagrams, queries,
              slow_reader)
DISRUPTIONS = (withdrawal, handover, graceful_exit, abrupt_end, crash, port_reuse)
