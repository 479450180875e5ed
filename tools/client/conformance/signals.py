# SPDX-License-Identifier: BSD-3-Clause
"""The queue status and the signals that move queued requests, by routing/agent-protocol.md."""
from __future__ import annotations

import struct
from typing import NamedTuple

from fields import Tlv
from frames import Frame

TLV_SIGNAL = 61
FIND_SLOT, RECALL, RECALL_DONE = range(1, 4)
FREE, FULL, CLOSED, RECALLED, NOT_RECALLED = range(17, 22)
NONE_QUEUED = 1  # as the message id of an ACK frame
IS_DRAINING, HANDS_OVER = 512, 4_096  # flags of an ACK frame
LAYOUT = struct.Struct("!BQQI")


class Signal(NamedTuple):
    kind: int
    ids: tuple[int, int]
    value: int

    def tlv(self) -> Tlv:
        return TLV_SIGNAL, LAYOUT.pack(self.kind, *self.ids, self.value)


def signal_of(frame: Frame) -> Signal:
    """The kind is 0 if the frame has no signal."""
    kind, conversation, message, value = LAYOUT.unpack(
        dict(frame.tlvs).get(TLV_SIGNAL, bytes(LAYOUT.size)))
    return Signal(kind, (conversation, message), value)
