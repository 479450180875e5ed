# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios in which the client moves its queued request to another provider."""
from __future__ import annotations

from fields import DRAINING, MESSAGE, REPEATED, UNKNOWN_AGENT, is_probe, is_request, name_of
from frames import Frame
from harness import ACK_FLAGS, INCARNATION
from registry import scenario
from signals import (
    CLOSED, FIND_SLOT, FREE, FULL, HANDS_OVER, IS_DRAINING, NONE_QUEUED, NOT_RECALLED, RECALL,
    RECALLED, RECALL_DONE, signal_of)
from stage import ANN, BOB, EVE, OTHER, OTHER_NAME, Stage


def is_ping(frame: Frame) -> bool:
    return is_probe(frame) and not frame.data and not signal_of(frame).kind


def is_recall(frame: Frame) -> bool:
    return signal_of(frame).kind == RECALL


class Pool:
    """The providers of a request. It starts in the queue of ANN, whose ACKs have `flags`."""

    def __init__(self, stage: Stage, how: str = "if-gone", conversation: int = 0, flags: int = 0,
                 is_queued: bool = True) -> None:
        self.stage, self.holder = stage, ANN
        stage.begin_call(how=how, conversation=conversation)
        self.request = self.next_request(ANN)
        stage.queues[ANN] = self.request.message if is_queued else NONE_QUEUED, flags
        stage.accept(self.request)
        self.drop_copies()

    def drop_copies(self) -> None:
        self.stage.catch_up()
        self.stage.frames[:] = [frame for frame in self.stage.frames if not is_request(frame)]

    def next_request(self, provider: bytes) -> Frame:
        """Takes a request. The provider acknowledges a probe that precedes it."""
        while is_ping(frame := self.stage.expect("the request", lambda frame: is_request(frame) or (
                is_ping(frame) and frame.destination in (OTHER, provider)))):
            self.stage.accept(frame, provider)
        return frame

    def signal(self, *kinds: int) -> Frame:
        """Takes a signal, and acknowledges the pings to the request's provider meanwhile."""
        for _ in range(20):
            frame = self.stage.expect(f"a signal of {kinds}", lambda frame: (
                signal_of(frame).kind in kinds or
                is_ping(frame) and frame.destination == self.holder))
            if not is_ping(frame):
                assert is_probe(frame) and not frame.data, "a signal is not in an empty probe"
                assert name_of(frame) == OTHER_NAME.encode(), "a signal lacks the capability"
                return frame
            self.stage.accept(frame, self.holder)
        raise AssertionError(f"only pings, and no signal of {kinds}")

    def respond(self, probe: Frame, kind: int, by: bytes) -> None:
        signal = signal_of(probe)._replace(kind=kind, value=INCARNATION if is_recall(probe) else 1)
        status, flags = self.stage.queues.get(by, (NONE_QUEUED, 0))
        self.stage.send(Frame(MESSAGE, 0, 0, ACK_FLAGS | flags, probe.source, by, INCARNATION,
                              status, (signal.tlv(),)))

    def recall_for(self, target: bytes, kind: int = FREE) -> Frame:
        """The target responds to each probe, until the client recalls the request."""
        for _ in range(20):
            if not is_recall(frame := self.signal(FIND_SLOT, RECALL)):
                self.respond(frame, kind, target)
            elif signal_of(frame).ids == self.request.ids:
                assert (frame.destination, signal_of(frame).value) == (self.holder, INCARNATION)
                return frame
        raise AssertionError("the request was not recalled")

    def confirm(self, recall: Frame, target: bytes) -> None:
        """Confirms the recall. The target then queues the request."""
        del self.stage.queues[self.holder]
        self.respond(recall, RECALLED, self.holder)
        done, moved = self.signal(RECALL_DONE), self.next_request(target)
        assert (done.destination, signal_of(done).ids) == (self.holder, self.request.ids)
        assert moved.destination in (target, OTHER) and not moved.flags & REPEATED
        assert (moved.message, moved.data) == (self.request.message, self.request.data)
        assert 0 < moved.lifetime <= self.request.lifetime, "the deadline has changed"
        self.request, self.holder = moved, target
        self.stage.queues[target] = moved.message, 0
        self.stage.accept(moved, target)
        self.drop_copies()

    def move_to(self, target: bytes, kind: int = FREE) -> Frame:
        """Returns the recall."""
        self.confirm(recall := self.recall_for(target, kind), target)
        assert self.request.conversation != signal_of(recall).ids[0], "the move is not numbered"
        return recall

    def finish(self) -> None:
        self.stage.finish(self.request, self.holder)


@scenario
def pool_moves_are_not_retries(stage: Stage) -> None:
    pool = Pool(stage, "never")
    for target in BOB, EVE, ANN, BOB:
        pool.move_to(target)
        if pool.request.destination == target:
            assert name_of(pool.request) == OTHER_NAME.encode()
    assert any(is_request(frame) and frame.destination in (BOB, EVE) for frame in stage.history)
    pool.finish()


@scenario
def pool_is_probed_only_for_queued_standalone_requests(stage: Stage) -> None:
    for conversation, is_queued in (0, False), (7, True):
        pool = Pool(stage, conversation=conversation, is_queued=is_queued)
        stage.never("a signal", lambda frame: signal_of(frame).kind)
        pool.finish()


@scenario
def pool_probes_back_off_without_a_free_slot(stage: Stage) -> None:
    pool, probes = Pool(stage), []
    for kind in (FULL, CLOSED) * 9:
        probes.append(probe := pool.signal(FIND_SLOT, RECALL))
        assert probe.destination == OTHER, "a recall without a free slot"
        pool.respond(probe, kind, BOB)
    assert len({probe.conversation for probe in probes}) == len(probes)
    assert stage.time_of(probes[-1]) - stage.time_of(probes[0]) > 0.4, "no backoff"
    pool.finish()


@scenario
def pool_taken_does_not_mean_free(stage: Stage) -> None:
    pool = Pool(stage)
    for _ in range(3):
        stage.accept(pool.signal(FIND_SLOT), BOB)
    stage.never("a move", lambda frame: is_recall(frame) or is_request(frame))
    pool.finish()


@scenario
def pool_request_moves_only_after_its_provider_has_confirmed(stage: Stage) -> None:
    pool = Pool(stage)
    recall = pool.recall_for(BOB)
    assert signal_of(pool.signal(RECALL)) == signal_of(recall), "the retransmission differs"
    stage.accept(recall)  # as a provider that does not know the signal
    stage.accept(pool.request)
    pool.respond(recall, RECALLED, BOB)
    stage.never("the request moved without a confirmation", is_request)
    stage.forget()
    pool.confirm(pool.signal(RECALL), BOB)
    pool.finish()


@scenario
def pool_request_stays_if_it_is_not_recalled(stage: Stage) -> None:
    pool = Pool(stage)
    pool.respond(pool.recall_for(BOB), NOT_RECALLED, ANN)
    stage.never("a started request moved", is_request)
    pool.finish()


@scenario
def pool_late_frames_of_an_earlier_move_are_ignored(stage: Stage) -> None:
    pool = Pool(stage)
    first, first_recall = pool.request, pool.move_to(BOB)
    pool.move_to(ANN)
    pool.recall_for(EVE)
    pool.respond(first_recall, RECALLED, ANN)
    stage.decline(first, DRAINING)
    stage.answer(first, b"late")
    stage.never("a late frame moved the request", is_request)
    pool.finish()


@scenario
def pool_request_returns_to_its_former_provider_if_the_new_one_dies(stage: Stage) -> None:
    pool = Pool(stage)
    first = pool.request
    pool.move_to(BOB)
    while (frame := stage.expect("a retry", lambda frame: (
            frame.destination == BOB or is_request(frame)))).destination == BOB:
        stage.error(frame, UNKNOWN_AGENT)
    assert frame.destination == OTHER and frame.ids != first.ids
    stage.finish(frame, ANN)


@scenario
def pool_request_leaves_a_draining_provider_for_a_full_one(stage: Stage) -> None:
    pool = Pool(stage, flags=IS_DRAINING)
    pool.move_to(BOB, FULL)
    pool.finish()


@scenario
def pool_turn_keeps_its_ids_in_a_handover(stage: Stage) -> None:
    pool = Pool(stage, conversation=7, flags=IS_DRAINING | HANDS_OVER)
    first = pool.request
    pool.confirm(pool.signal(RECALL), BOB)
    assert pool.request.ids == first.ids
    pool.finish()
