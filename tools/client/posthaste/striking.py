# SPDX-License-Identifier: BSD-3-Clause
"""Takes the messages out of an acknowledged pack on which a policy acts. The others go on."""
from __future__ import annotations

from .batch_cutting import Batched, Cutter
from .delivery import Delivery, Done, ignore
from .errors import PosthasteError
from .frame import OWN_IDS, RECORD, RECORD_IDS, UNAUTHORISED, Frame, decode_records
from .path import Path
from .sending import Deliveries

ALONE = 0x8000  # in the place of a struck record: it is not dropped, but redirected


def records_of(pack: Delivery) -> list[Batched]:
    """Those of a pack for an agent lose their own ids."""
    if pack.records is not None:
        return pack.records
    return [(RECORD.pack(len(each.data)) + each.data, done)
            for each, done in zip(decode_records(Frame(b"", b"", pack.data)), pack.dones or ())]


class Striker:
    def __init__(self, deliveries: Deliveries, cutter: Cutter) -> None:
        self.deliveries = deliveries
        self.cutter = cutter

    def _single(self, pack: Delivery, record: bytes, done: Done, now: float) -> Delivery:
        """It has a new message id, so that no late error for the pack is taken for its own."""
        conversation, data = pack.conversation, record[RECORD.size:]
        if RECORD.unpack_from(record)[0] & OWN_IDS:
            conversation, data = RECORD_IDS.unpack_from(record)[2], record[RECORD_IDS.size:]
        single = Delivery(pack.destination, data, conversation, self.deliveries.next_message(), 0,
                          pack.deadline, done)
        single.addressing, single.capability = pack.addressing, pack.capability
        single.once, single.repeat, single.doubt = pack.once, pack.repeat, pack.delivered() is None
        self.deliveries.enter(single, now)
        return single

    def _keep(self, pack: Delivery, kept: list[Batched], now: float) -> None:
        """The pack keeps its number in the order, so the receiver takes only one of its forms."""
        if not kept:
            pack.records, pack.done = None, ignore
            self.deliveries.finish(pack, PosthasteError(), now)
            return
        if pack.dones is None:
            pack.records = kept
        else:
            pack.dones[:] = [done for _, done in kept]
        self.deliveries.transmitter.resend(pack)
        self.deliveries.rewrite(pack, b"".join([record for record, _ in kept]), len(kept))

    def strike(self, pack: Delivery, struck: bytes, reason: str, now: float) -> None:
        """`struck`: the places of records, as the router's error has them."""
        places = {place & ~ALONE: place & ALONE
                  for place, in RECORD.iter_unpack(struck[:len(struck) & ~1])}
        records, holder = records_of(pack), pack.holder
        singles = [(self._single(pack, *record, now), places[place])
                   for place, record in enumerate(records) if place in places]
        if singles:
            self._keep(pack, [record for place, record in enumerate(records)
                              if place not in places], now)
        for single, alone in singles:
            if alone:
                self.deliveries.launch(single, holder, now)
            else:
                self.deliveries.fail(single, UNAUTHORISED, now, reason)

    def scatter(self, pack: Delivery, peer: Path, error: Frame, now: float) -> None:
        """The router has not named the records, so each goes alone. They need numbers of their own,
        and so a new run. That begins when the messages before them have arrived."""
        sequence = pack.sequence
        first, *behind = [*sequence.open] if sequence is not None and pack.number >= 0 else [pack]
        if first is not pack:
            self.deliveries.transmitter.rest(pack, now)
            return
        if not pack.may_have_arrived():
            for each in behind:  # they have waited for it
                each.open = 0
        if pack.batched or sequence is None:
            self.cutter.unpack(pack, peer, error, now)
            return
        singles = [self._single(pack, *record, now) for record in records_of(pack)]
        for single in singles:
            single.sequence = sequence
        sequence.unnumber(pack)
        pack.sequence, pack.done = None, ignore
        self.deliveries.finish(pack, None, now)
        self.deliveries.redirect(singles + behind, peer, UNAUTHORISED, now, peer.id)
