# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios in which the client sends messages: order, fragments, windows and loss."""
from __future__ import annotations

from fields import (
    HELD, MALFORMED, OVERLOADED, PARTIAL, REPEATED, WANT_ERROR, attempt_of, fragment_of, is_posted,
    name_of, order_of, partial_details, with_attempt)
from frames import Frame
from harness import INCARNATION
from registry import scenario
from stage import ANN, BOB, OTHER, OTHER_NAME, Stage


def sent_fragments(stage: Stage) -> dict[int, Frame]:
    """The first copy of each fragment so far."""
    return {fragment_of(frame)[0]: frame for frame in reversed(stage.history) if is_posted(frame)}


def first_window(stage: Stage, to: bytes, size: int) -> Frame:
    first = stage.post(to, size)
    stage.expect("fragment 31", lambda frame: fragment_of(frame)[0] == 31)
    stage.catch_up()
    return first


def report_fragments(stage: Stage, first: Frame, arrived: set[int]) -> None:
    stage.report(first, PARTIAL, partial_details(fragment_of(first)[1], arrived))


@scenario
def messages_to_an_id_are_numbered_above_a_floor(stage: Stage) -> None:
    first, second = stage.post(), stage.post()
    run, number, floor = order_of(first)
    assert floor == number and first.conversation == second.conversation
    assert order_of(second) == (run, (number + 1) % 2**32, number)
    stage.accept(first)
    assert order_of(stage.post()) == (run, (number + 2) % 2**32, (number + 1) % 2**32)


@scenario
def report_of_a_number_takes_all_before_it(stage: Stage) -> None:
    stage.accept([stage.post() for _ in range(3)][-1])
    stage.order("flush")
    stage.printed("delivered")


@scenario
def held_message_is_repeated_only_as_the_first_open_one(stage: Stage) -> None:
    first, second = stage.post(), stage.post()
    stage.report(second, HELD)
    stage.forget()
    stage.copy_of(first)
    stage.copy_of(first)
    assert not any(frame.ids == second.ids for frame in stage.frames), "a held one was repeated"
    stage.decline(first, MALFORMED)
    again = stage.copy_of(second)
    assert order_of(again).floor == order_of(second).number, "the floor has left a gap"


@scenario
def new_incarnation_learns_from_the_floor_where_to_begin(stage: Stage) -> None:
    stage.accept(stage.post())
    stage.accept(stage.post(), incarnation=INCARNATION + 1)
    order = order_of(stage.post())
    assert order.floor == order.number, "it would wait for messages that are taken"


@scenario
def held_message_goes_to_a_new_incarnation_in_a_new_run(stage: Stage) -> None:
    first, second = stage.post(), stage.post()
    stage.report(second, HELD)
    stage.report(first, HELD, incarnation=INCARNATION + 1)
    for old in first, second:
        stage.expect("the message in a new run", lambda frame: (
            frame.ids == old.ids and order_of(frame).run != order_of(old).run))


@scenario
def timeouts_back_off_and_attempts_count_in_turn(stage: Stage) -> None:
    first = stage.post()
    copies = [first, *(stage.copy_of(first) for _ in range(7))]
    assert [attempt_of(frame) for frame in copies] == [1, 2, 3, 4, 5, 6, 7, 2]
    assert all(frame.flags & WANT_ERROR for frame in copies)
    waits = [stage.time_of(b) - stage.time_of(a) for a, b in zip(copies, copies[1:])]
    shown = [round(wait, 3) for wait in waits]
    for count in range(3, 8):  # sums, since a copy that leaves late shortens the next wait
        least = sum(0.75 * min(1.0, 0.1 * 2**step) for step in range(count))
        assert sum(waits[:count]) > least - 0.15, shown
    assert min(waits[-2:]) < 2.0, f"the wait doubles beyond 1 s: {shown}"


@scenario
def timeout_repeats_the_message_of_the_oldest_frame(stage: Stage) -> None:
    posted = [stage.post() for _ in range(3)]
    ids = [frame.ids for frame in posted]
    copies = [stage.expect("a copy", lambda frame: frame.ids in ids and attempt_of(frame) > 1)
              for _ in range(3)]
    assert all(stage.time_of(later) - stage.time_of(copy) > 0.02
               for copy, later in zip(copies, copies[1:])), "several were repeated at once"
    assert {frame.ids for frame in copies} == set(ids), "they do not take turns"


@scenario
def first_window_has_32_fragments_and_the_rest_goes_to_the_provider(stage: Stage) -> None:
    first = first_window(stage, OTHER, 100_000)
    stage.copy_of(first)
    assert sorted(sent_fragments(stage)) == [*range(32)]
    count = fragment_of(first)[1]
    while len(sent := sent_fragments(stage)) < count:
        report_fragments(stage, first, set(sent))
        stage.expect("more fragments", lambda frame: fragment_of(frame)[0] not in sent)
    sizes = [len(sent[index].data) for index in range(count)]
    assert sum(sizes) == 100_000 and len(set(sizes[:-1])) == 1 and 0 < sizes[-1] <= sizes[0]
    for index in range(1, count):
        assert not attempt_of(sent[index]) and not sent[index].flags & WANT_ERROR, index
    assert {(sent[index].destination, name_of(sent[index])) for index in range(32, count)} == \
        {(ANN, OTHER_NAME.encode())}


@scenario
def window_is_shared_and_at_most_doubles(stage: Stage) -> None:
    first = first_window(stage, ANN, 1_000_000)
    stage.begin_post(ANN, 1_000, conversation=5)
    stage.catch_up()
    assert {frame.ids for frame in filter(is_posted, stage.history)} == {first.ids}
    report_fragments(stage, first, set(range(32)))
    stage.expect("a turn for the other message", lambda frame: frame.conversation == 5)
    stage.pause(0.3)
    assert len(sent_fragments(stage)) <= 32 + 64, "the window has more than doubled"


@scenario
def fragment_is_lost_when_three_later_ones_are_reported(stage: Stage) -> None:
    first = first_window(stage, ANN, 100_000)
    stage.frames.clear()
    report_fragments(stage, first, set(range(32)) - {5, 20})
    for index in (5, 20):
        again = stage.expect(f"fragment {index}", lambda frame: fragment_of(frame)[0] == index)
        assert again.flags & WANT_ERROR and not attempt_of(again)
    stage.never("a fragment that had arrived was repeated",
                lambda frame: 0 < fragment_of(frame)[0] < 32, 0.1)


@scenario
def fragment_is_lost_some_time_after_a_later_one_is_reported(stage: Stage) -> None:
    first = stage.post(ANN, 5_000)
    stage.expect("the last fragment", lambda frame: fragment_of(frame) == (3, 4))
    stage.frames.clear()
    report_fragments(stage, first, {0, 1, 3})
    stage.expect("the missing fragment", lambda frame: fragment_of(frame)[0] == 2)


@scenario
def lost_last_fragment_is_found_by_repeating_the_first(stage: Stage) -> None:
    first = stage.post(ANN, 5_000)
    stage.expect("the last fragment", lambda frame: fragment_of(frame) == (3, 4))
    stage.frames.clear()
    report_fragments(stage, with_attempt(first, 0), {0, 1, 2})
    while fragment_of(frame := stage.copy_of(first))[0] == 0:
        assert stage.time_of(frame) - stage.time_of(first) < 10, "the last one is not repeated"
        report_fragments(stage, frame, {0, 1, 2})
    assert fragment_of(frame)[0] == 3


@scenario
def only_the_first_fragment_follows_a_refusal(stage: Stage) -> None:
    frame = first_window(stage, ANN, 100_000)
    stage.frames.clear()
    for _ in range(4):
        stage.decline(frame, OVERLOADED)
        assert fragment_of(frame := stage.copy_of(frame))[0] == 0
    report_fragments(stage, frame, {0})
    stage.expect("the second fragment again", lambda frame: fragment_of(frame)[0] == 1)


@scenario
def slow_provider_does_not_make_its_message_lost(stage: Stage) -> None:
    slow = stage.post(OTHER)
    for _ in range(4):
        stage.accept(stage.post(OTHER), BOB)
    assert stage.copy_of(slow).flags & REPEATED
