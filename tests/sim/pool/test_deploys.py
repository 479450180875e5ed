# SPDX-License-Identifier: BSD-3-Clause
"""A draining provider gives up its queue, and with a handover also its conversations."""
import contextlib

import pytest

from sim.clients.calls import Call
from sim.clients.seeds import HISTORIES, seeds_in_parts
from sim.clients.wire import ATTEMPT, DEREGISTER, FRAGMENT, PROBE, REPORT, flags_of, payload_of
from sim.pool.replicas import JOB, RECALL, RECALLED, Pool, providers_of, signal_of


def test_the_queue_of_a_draining_provider_moves_even_to_a_full_one(pool):
    old = pool.add(slots=4)
    calls = [pool.ask(12, parts=2, timeout=100, repeat="never") for _ in range(24)]
    pool.add(slots=4, wait=1)
    old.leave(handover=False)
    pool.settle(100)
    assert {call.outcome for call in calls} == {"ok"}
    assert len(old.received) == 4


def test_a_core_that_has_finished_starts_no_queued_request(pool):
    old = pool.add()
    running, queued = (pool.ask(1, conversation=7) for _ in range(2))
    pool.clock.run(0.1)
    new = pool.add(wait=0.1)
    old.later(0, old.core.finish, 0, pool.clock.now)
    pool.clock.run(5)
    assert old.received == [running] and providers_of(queued) == [new]


@pytest.mark.parametrize("handover, has_successor", [(True, True), (True, False), (False, True)])
def test_turns_move_only_with_a_handover_and_a_successor(pool, handover, has_successor):
    old = pool.add()
    turns = [pool.ask(2, conversation=7, repeat="never") for _ in range(4)]
    pool.clock.run(0.1)
    new = pool.add(offer=JOB if has_successor else "other")
    old.leave(handover)
    for _ in range(2):
        turns.append(pool.ask(2, conversation=7, repeat="never"))
        pool.clock.run(1)
    pool.settle()
    stay = 1 if handover and has_successor else 6
    assert (old.received, new.received) == (turns[:stay], turns[stay:])
    assert {turn.outcome for turn in turns} == {"ok"}


def test_a_successor_that_starts_late_gets_the_remaining_turns(pool):
    old = pool.add()
    turns = [pool.ask(3, conversation=7) for _ in range(5)]
    pool.clock.run(0.1)
    old.leave(handover=True)
    pool.clock.run(4)
    new = pool.add()
    pool.settle()
    assert (old.received, new.received) == (turns[:2], turns[2:])


def test_a_caller_that_has_the_same_offer_is_no_successor(pool):
    old, caller = pool.add(), pool.add()
    turns = [caller.call(Call(JOB, work=1, conversation=7)) for _ in range(3)]
    pool.clock.run(0.1)
    old.leave(handover=True)
    pool.settle()
    assert (old.received, {turn.outcome for turn in turns}) == (turns, {"ok"})


def test_providers_that_stop_together_serve_their_own_turns(pool):
    replicas = pool.add(), pool.add()
    turns = [pool.ask(0.5, conversation=1 + number % 6) for number in range(18)]
    pool.clock.run(0.1)
    for replica in replicas:
        replica.leave(handover=True)
        pool.clock.run(0.03)
    pool.settle()
    assert {turn.outcome for turn in turns} == {"ok"}


def test_no_turn_overtakes_a_one_way_message(pool):
    old = pool.add()
    turns = [pool.ask(2, conversation=7, is_request=number != 2) for number in range(5)]
    pool.clock.run(0.1)
    new = pool.add()
    old.leave(handover=True)
    pool.settle()
    assert (old.received, new.received) == (turns[:3], turns[3:])
    assert turns[2].begun[0][0] < turns[3].begun[0][0]


def test_recalled_turns_move_when_their_provider_closes_at_once(pool):
    old = pool.add()
    _, *turns = [pool.ask(2, conversation=7, repeat="never") for _ in range(4)]
    pool.clock.run(0.1)
    new = pool.add()
    pool.script.lose = lambda datagram: signal_of(datagram) == RECALLED and \
        not old.core.has_ended()
    old.leave(handover=True, after=60)
    pool.clock.run(1)
    old.later(0, old.core.finish, 0, pool.clock.now)
    pool.settle()
    assert new.received == turns


def test_a_recalled_turn_does_not_pass_a_queued_one_when_the_provider_closes(pool):
    old = pool.add()
    _, pinned = [pool.ask(5, conversation=7) for _ in range(2)]
    pool.ask(0, conversation=7, is_request=False)
    recalled = pool.ask(0, conversation=7)
    pool.clock.run(0.1)
    new = pool.add()
    old.leave(handover=True, after=60)
    pool.clock.run(1)
    old.later(0, old.core.end, pool.clock.now)
    pool.settle()
    assert new.received[-2:] == [pinned, recalled]


def test_a_new_turn_does_not_pass_a_queued_one_at_a_closing_provider(pool):
    old = pool.add()
    # A reply without an ACK keeps the closing provider from deregistering.
    pool.script.lose = lambda datagram: datagram[16:32] == old.id and flags_of(datagram) & REPORT
    pool.ask(0)
    pool.clock.run(0.1)
    old.reads_at = 1_000
    queued = pool.ask(0, conversation=7)
    pool.clock.run(0.1)
    new = pool.add()
    old.later(0, old.core.finish, 3, pool.clock.now)
    later = pool.ask(0, conversation=7)
    pool.clock.run(10)
    assert new.received == [queued, later]


def test_a_new_turn_does_not_pass_one_that_an_exiting_provider_has_dropped(pool):
    old = pool.add()
    old.reads_at = 1_000
    dropped = pool.ask(0, conversation=7)
    pool.clock.run(0.1)
    new = pool.add()
    answers, until = pool.script.answers, pool.clock.now + 0.5
    pool.script.answers = lambda router, datagram: \
        [] if datagram[3] == DEREGISTER and pool.clock.now < until else answers(router, datagram)
    old.later(0, old.core.finish, 3, pool.clock.now)
    pool.clock.run(0.2)
    later = pool.ask(0, conversation=7)
    pool.clock.run(10)
    assert new.received == [dropped, later]


def test_an_idle_conversation_leaves_a_provider_that_has_drained(pool):
    old = pool.add()
    pool.ask(0, conversation=7)
    pool.settle()
    new = pool.add()
    old.leave(handover=True)
    pool.clock.run(2)
    pool.script.lose = lambda datagram: datagram[16:32] == old.id
    turn = pool.ask(0, conversation=7, repeat="never")
    assert pool.clock.run(1, lambda: new.received == [turn])


@pytest.mark.parametrize("loses_notice", [False, True])
def test_a_closing_provider_gets_no_new_turn_although_it_still_sends_acks(pool, loses_notice):
    old = pool.add()
    for conversation in (7, 8):
        pool.ask(0, conversation=conversation)
    pool.settle()
    new = pool.add()
    pool.caller.down.delay = 0.1
    flags = []

    def lose(datagram):
        if datagram[32:48] != old.id:
            return False
        flags.append(flags_of(datagram))
        return loses_notice and flags[-1] & REPORT and not any(payload_of(datagram)[:16])
    pool.script.lose = lose
    old.leave(handover=False)
    assert pool.clock.run(5, lambda: any(each & PROBE for each in flags))
    pool.ask(0, conversation=8)  # crosses the closing ping, and is refused
    pool.clock.run(0.15)
    pool.script.lose = lambda datagram: datagram[16:32] == old.id
    turn = pool.ask(0, conversation=7, repeat="never")
    pool.settle()
    assert (turn.outcome, providers_of(turn)) == ("ok", [new])


def test_a_provider_outlasts_the_request_for_which_a_probe_has_selected_it(pool):
    old = pool.add()
    pool.caller.up.delay = pool.caller.down.delay = 0.1
    call = pool.ask(0, repeat="never")
    pool.clock.run(1, lambda: old.sent)
    new = pool.add(wait=0.01)
    old.leave(handover=True, after=0.01)
    pool.settle()
    assert (call.outcome, providers_of(call)) == ("ok", [new])


@pytest.mark.parametrize("after", [0.5, 0.53, 0.56, 0.59, 0.62, 0.65])
def test_a_turn_that_crosses_the_exit_of_its_provider_moves(pool, after):
    old = pool.add()
    old.up.delay = pool.caller.down.delay = 0.04
    pool.ask(1.2, conversation=7)
    pool.clock.run(0.5)
    new = pool.add(wait=0.5)
    old.leave(handover=False)
    pool.clock.run(after)
    turn = pool.ask(0, conversation=7, repeat="never")
    pool.settle()
    assert (turn.outcome, providers_of(turn)) == ("ok", [new])


def test_no_turn_overtakes_one_that_was_queued_at_a_provider_that_has_ended(pool):
    old = pool.add()
    turns = [pool.ask(2, conversation=7, repeat="if-gone") for _ in range(2)]
    new = pool.add(wait=0.1)
    old.later(0, old.core.end, pool.clock.now)
    pool.clock.run(0.05)
    turns.append(pool.ask(0, conversation=7))
    pool.settle()
    assert new.received == turns


def test_a_handover_moves_no_turn_behind_later_ones_that_have_left(pool):
    old = pool.add()
    other = pool.ask(3, conversation=8)  # for its sake, the caller asks whether `old` is gone
    turns = [pool.ask(2, conversation=7, repeat="never") for _ in range(2)]
    pool.clock.run(0.1)
    new = pool.add()
    old.up.cut = True
    pool.cluster.command("remove", old)
    later = pool.ask(0, conversation=7)
    assert pool.clock.run(1, lambda: later.begun)
    old.up.cut = False
    pool.clock.run(1.5)
    old.leave(handover=True)
    pool.settle()
    assert (old.received, new.received) == ([other, *turns], [later])


@pytest.mark.parametrize("end", ["close", "crash", None])
def test_after_a_withdrawal_a_conversation_leaves_behind_its_queued_turns(pool, end):
    old = pool.add()
    turns = [pool.ask(2, conversation=7, repeat="if-gone") for _ in range(2)]
    pool.clock.run(0.1)
    new = pool.add(wait=0.1)
    old.later(0, old.core.withdraw, JOB, pool.clock.now)
    pool.clock.run(0.1)
    turns.append(pool.ask(0, conversation=7, repeat="if-gone"))
    pool.clock.run(0.5)
    if end == "close":
        old.core.finish(0.1, pool.clock.now)
    elif end == "crash":
        old.kill()
    pool.settle()
    assert new.received == (turns if end else turns[2:])
    assert turns[1].begun[0][0] <= turns[2].begun[0][0]


@pytest.mark.parametrize("starts_at_old", [False, True])
def test_a_conversation_that_loses_its_provider_waits_for_its_recalls(pool, starts_at_old):
    old = pool.add()
    turns = [pool.ask(1.5 if starts_at_old else 5, conversation=7), pool.ask(0, conversation=7)]
    pool.clock.run(0.1)
    new = pool.add(wait=0.1)
    pool.script.lose = lambda datagram: signal_of(datagram) == RECALL
    old.leave(handover=True, after=60)
    pool.clock.run(0.6)
    old.up.cut = True
    pool.cluster.command("remove", old)
    turns.append(pool.ask(0, conversation=7))
    pool.clock.run(1)
    pool.script.lose, old.up.cut = lambda datagram: False, False
    pool.settle()
    assert old.received + new.received == turns
    assert providers_of(turns[1]) == [old if starts_at_old else new]


def test_messages_to_an_id_continue_after_one_that_names_a_handed_over_capability(pool):
    old, _ = pool.add(), pool.add()
    old.leave(handover=True, after=60)
    calls = [pool.ask(0, old.id, is_request=False, capability=name) for name in (JOB, "", "")]
    pool.settle(3)
    assert old.received == calls[1:] and calls[0].delivered is False


def test_a_large_message_to_an_id_arrives_between_two_that_name_a_handed_over_capability(pool):
    old, _ = pool.add(), pool.add()
    old.leave(handover=True, after=60)
    calls = [pool.ask(0, old.id, is_request=False, capability=name, size=size)
             for name, size in ((JOB, 8), ("", 5_000), (JOB, 8))]
    until = pool.clock.now + 0.5
    pool.script.lose = lambda frame: flags_of(frame) & (FRAGMENT | ATTEMPT) == FRAGMENT and \
        pool.clock.now < until
    pool.settle(5)
    assert old.received == [calls[1]]


def roll_under_load(pool):
    """Replaces every replica twice, over links that lose and reorder frames."""
    random, choice = pool.clock.random, pool.clock.random.choice
    loss, slots, pause = choice((0, 0.02, 0.08)), choice((1, 2, 4)), choice((0.1, 1))

    def spoil(process):
        for link in (process.up, process.down):
            link.loss, link.jitter, link.delay = loss, choice((0, 0.03)), choice((0.0001, 0.02))
        return process
    replicas = [spoil(pool.add(slots)) for _ in range(2)]
    for caller in map(spoil, pool.callers):
        for _ in range(15 * slots):
            conversation = choice((None, None, 1, 2, 3))
            call = Call(JOB, choice((8, 8, 5_000)), timeout=60, conversation=conversation,
                        is_request=conversation != 3 or choice((False, True)))
            call.plain = not call.is_request and choice((False, True))
            if call.is_request:
                call.work, call.parts = choice((0, 0.3, 1.5)), choice((0, 0, 3))
                call.repeat = choice(("default", "default", "if-gone", "never"))
                if random.random() < 0.1:
                    pool.clock.after(random.uniform(0, 7), cancel_if_sent, pool, caller, call)
            pool.clock.after(random.uniform(0, 6), caller.call, call)
    for _ in range(4):
        replicas.append(spoil(pool.add(slots, wait=0.8)))
        # If a frame is lost just as its provider exits, the contract allows a retry or an error.
        replicas.pop(0).leave(handover=random.random() < 0.8, after=60 if loss else 0.5)
        pool.clock.run(pause)
    pool.clock.run(4)
    pool.settle(70)


def cancel_if_sent(pool, caller, call):
    if call in pool.calls:
        caller.later(0, caller.cancel, call)


@seeds_in_parts(HISTORIES)
@pytest.mark.slow
def test_rolling_deploys_on_lossy_links_run_each_call_once_and_in_order(core, seeds):
    for seed in seeds:
        with contextlib.closing(Pool(core, seed, callers=2, routers=2)) as pool:
            roll_under_load(pool)
            last_start = {}
            for call in pool.calls:
                assert len(providers_of(call)) <= 1, f"seed {seed}: {call} ran twice"
                if call.outcome == "cancelled":
                    continue
                assert call.outcome == "ok" and call.begun, f"seed {seed}: {call.outcome}: {call}"
                key, at = (call.process, call.conversation or call), call.begun[0][0]
                assert last_start.get(key, 0) <= at, f"seed {seed}: {call} has overtaken a turn"
                last_start[key] = at
