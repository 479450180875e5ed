# SPDX-License-Identifier: BSD-3-Clause
"""Cuts a batch into a lead and its followers, into packs, or into single messages. Each piece is a
new delivery. Receivers remember each record of a pack, so a pack may be cut after it was sent."""
from __future__ import annotations

import functools

from posthaste_client import HEADER_BYTES

from .delivery import Delivery, Done, Sequence, ignore
from .errors import Closed, NoAnswer, PosthasteError, Refused
from .frame import (
    MALFORMED, ORDER_TLV, PACKED, RECORD_IDS, TAG_ROOM, TLV_LEAD, Frame, name_tlv, padded)
from .path import Path
from .sending import ABSENT, Deliveries
from .timers import NEVER

LOOK_SECONDS = 0.025
OVERDUE_SECONDS = 0.1  # or two timeouts; then the followers go alone
ALONE_SECONDS = 10.0  # after a provider or a policy has taken no packs
ALONE_AT_OLD_ROUTER = 60.0
SINGLE, WHOLE = 0, 2**32  # room for the records of a piece
LEAD = bytes((TLV_LEAD, 0))

Batched = tuple[bytes, Done]  # a record with its own ids


def may_pack(capability: Path, now: float) -> bool:
    return not capability.overdue and now >= capability.alone_until


def takes_packs(peer: Path | None) -> bool:
    return peer is not None and 0 != peer.incarnation == peer.packs_of


def pause_packs(capability: Path, seconds: float, now: float) -> None:
    capability.alone_until = max(capability.alone_until, now + seconds)


@functools.lru_cache(maxsize=1_000)
def pack_header_bytes(capability: str) -> int:
    """The router may ask for tags before a pack has arrived."""
    return HEADER_BYTES + TAG_ROOM + padded(name_tlv(capability) + bytes(ORDER_TLV.size))


class Cutter:
    def __init__(self, deliveries: Deliveries) -> None:
        self.deliveries = deliveries
        self.paths = deliveries.paths
        self.transmitter = deliveries.transmitter
        self.followers: dict[Delivery, Delivery] = {}  # by their lead
        self.overdue: dict[Delivery, Path] = {}  # leads, and their capability
        self.look_at = NEVER
        deliveries.cut = self.cut

    def room(self, path: Path, capability: str) -> int:
        """The payload of a pack on this path."""
        return self.transmitter.sizes.of(path) - pack_header_bytes(capability)

    def pack(self, destination: bytes, addressing: int, capability: str, records: list[Batched],
             deadline: float, single: bool = False) -> Delivery:
        """A delivery for the records; `single`: for the only one, as an ordinary message."""
        first, done = records[0]
        data = first[RECORD_IDS.size:] if single else b"".join([each for each, _ in records])
        conversation, message = RECORD_IDS.unpack_from(first)[2:]
        delivery = Delivery(destination, data, conversation, message, 0, deadline, done)
        delivery.addressing, delivery.capability, delivery.batched = addressing, capability, True
        if not single:
            delivery.flags |= PACKED
            delivery.records = records
            delivery.done = functools.partial(self._pack_ended, delivery)
        return delivery

    def _pack_ended(self, pack: Delivery, error: PosthasteError | None) -> None:
        records, pack.records = pack.records, None
        if error is None and pack.holder:
            self.paths[pack.holder].has_packs = True
        for _, done in records or ():
            done(error)

    def _cut_up(self, batch: Delivery, first_room: int, room: int, now: float) -> list[Delivery]:
        """Ends the batch. None of its pieces is launched."""
        groups: list[list[Batched]] = []
        left = -1
        for record in batch.records or ():
            if len(record[0]) > left:
                left = room if groups else first_room
                groups.append([])
            groups[-1].append(record)
            left -= len(record[0])
        sequence, doubt = batch.sequence, batch.delivered() is None
        batch.sequence, batch.records, batch.done = None, None, ignore
        self.deliveries.finish(batch, None, now)
        pieces = [self.pack(batch.destination, batch.addressing, batch.capability, group,
                            batch.deadline, len(group) == 1) for group in groups]
        for piece in pieces:
            piece.sequence, piece.doubt = sequence, doubt
            piece.once, piece.repeat = batch.once, batch.repeat
            piece.attempt = batch.attempt  # so that late errors for the pack match no open attempt
            self.deliveries.enter(piece, now)
        return pieces

    def _send_unacknowledged(self, message: Delivery, now: float) -> None:
        """Sends a message without acknowledgement as if it had never been in a batch."""
        if not message.doubt:
            self.transmitter.emit(Frame(
                message.destination, self.transmitter.agent, message.data,
                addressing=message.addressing, conversation=message.conversation,
                message=message.message, tlvs=name_tlv(message.capability)).encode())
        message.tlvs = b""
        self.deliveries.finish(message, None, now)

    def _scatter(self, batch: Delivery, holder: bytes, now: float) -> None:
        """Sends each message alone: to a provider, or else to the capability."""
        uncertain = batch.may_have_arrived()
        for piece in self._cut_up(batch, SINGLE, SINGLE, now):
            if piece.once:
                self._send_unacknowledged(piece, now)
            else:
                piece.whole, piece.open = uncertain, int(uncertain)
                self.deliveries.launch(piece, holder, now)

    def _make_lead(self, message: Delivery) -> None:
        message.tlvs = LEAD
        message.done = functools.partial(self._lead_ended, message, message.done)

    def _send_lead(self, batch: Delivery, origin: Path, now: float) -> None:
        lead, followers = self._cut_up(batch, SINGLE, WHOLE, now)
        self._make_lead(lead)
        self.followers[lead] = followers
        self.look_at = min(self.look_at, now + LOOK_SECONDS)
        origin.named |= lead.once  # an error that asks for the name may be lost
        self.deliveries.launch(lead, b"", now)

    def _cut_in_sequence(self, batch: Delivery, sequence: Sequence, peer: Path | None,
                         now: float) -> bool:
        """The pieces wait where the batch has waited: at the front of its sequence."""
        packs = may_pack(self.paths[batch.destination], now) and not sequence.basic
        leads = packs and not takes_packs(peer)
        room = self.room(peer, batch.capability) if peer and packs and not leads else SINGLE
        if len(batch.records or ()) > 1 and len(batch.data) <= room:
            return False
        for piece in reversed(self._cut_up(batch, room, WHOLE if leads else room, now)):
            if leads and not piece.records:
                self._make_lead(piece)
            sequence.waiting[piece] = None
            sequence.waiting.move_to_end(piece, last=False)
        return True

    def cut(self, batch: Delivery, holder: bytes, now: float) -> bool:
        """Called before a batch is sent to a provider, or else to the capability. True: it has
        ended, and its pieces have taken its place."""
        peer = self.paths[holder] if holder else None
        if batch.sequence is not None:
            return self._cut_in_sequence(batch, batch.sequence, peer, now)
        origin = self.paths[batch.destination]
        if not holder and len(batch.records or ()) > 2 and may_pack(origin, now):
            self._send_lead(batch, origin, now)
        elif peer is None or not takes_packs(peer) or now < origin.alone_until:
            self._scatter(batch, holder if batch.doubt else b"", now)
        elif len(batch.data) > (room := self.room(peer, batch.capability)):
            for piece in self._cut_up(batch, room, room, now):
                self.deliveries.launch(piece, holder if piece.records or piece.doubt else b"", now)
        else:
            return False
        return True

    def _lead_ended(self, lead: Delivery, done: Done, error: PosthasteError | None) -> None:
        followers, now = self.followers.pop(lead, None), self.deliveries.now
        if (origin := self.overdue.pop(lead, None)) is not None:
            origin.overdue -= 1
        done(error)
        if not lead.tlvs or isinstance(error, Closed):
            return
        if isinstance(error, NoAnswer) or \
                error is None and not takes_packs(self.paths[lead.holder]):
            pause_packs(self.paths[lead.destination], ALONE_SECONDS, now)
        if followers is None or not followers.records:
            return
        if error is None:
            self.deliveries.launch(followers, lead.holder, now)
        elif isinstance(error, Refused) and error.code in ABSENT:
            self.deliveries.fail(followers, error.code, now)
        elif now < followers.deadline:
            self._scatter(followers, b"", now)

    def dismiss_lead(self, lead: Delivery, now: float) -> None:
        """A policy redirects the message, so its followers need another lead."""
        if lead.tlvs == LEAD:
            lead.tlvs = b""
        if (origin := self.overdue.pop(lead, None)) is not None:
            origin.overdue -= 1
        if (followers := self.followers.pop(lead, None)) is not None and followers.records:
            self.deliveries.launch(followers, b"", now)

    def unpack(self, delivery: Delivery, peer: Path, error: Frame, now: float) -> None:
        """A router of an earlier release calls a pack malformed, or does not say on which of its
        messages a policy acts. Alone, each message gets its own verdict."""
        unknown = error.performative == MALFORMED
        origin = self.paths[delivery.destination]
        is_first = now >= origin.alone_until
        pause_packs(origin, ALONE_AT_OLD_ROUTER if unknown else ALONE_SECONDS, now)
        if unknown and not peer.has_packs:
            delivery.open = 0  # no copy has passed that router
        if delivery.sequence is not None:  # the messages need numbers of their own, so a new run
            self.deliveries.redirect([*delivery.sequence.open], peer, error.performative, now,
                                     peer.id)
        else:
            self._scatter(delivery, peer.id if delivery.may_have_arrived() else b"", now)
        for each in [*peer.deliveries] if is_first else ():  # they would all be refused, too
            if each.records and each.destination == origin.id and each.sequence is None and \
                    not each.attempt:
                self._scatter(each, b"", now)

    def _look_at(self, lead: Delivery, followers: Delivery, now: float) -> None:
        """No batch begins while a lead is overdue, so a silent provider keeps its share of the
        stream."""
        origin = self.paths[lead.destination]
        # That of the lead moves with each refusal.
        sent_at = followers.first_at = followers.first_at or lead.first_at
        if now < sent_at + max(OVERDUE_SECONDS, 2 * self.transmitter.timeout(origin)) if sent_at \
                else may_pack(origin, now):
            return
        del self.followers[lead]
        if sent_at and lead.once:
            self.deliveries.finish(lead, NoAnswer("nobody has reported the message"), now)
        elif lead.once:
            self._send_unacknowledged(lead, now)
        elif sent_at:
            self.overdue[lead] = origin
            origin.overdue += 1
        if followers.records:  # or else they have ended by their timeout
            self._scatter(followers, b"", now)

    def due(self, now: float) -> None:
        """Releases the messages that wait for a silent lead."""
        for lead, followers in [*self.followers.items()]:
            self._look_at(lead, followers, now)
        self.look_at = now + LOOK_SECONDS if self.followers else NEVER
