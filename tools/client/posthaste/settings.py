# SPDX-License-Identifier: BSD-3-Clause
"""What an agent tells its router in a registration."""
from __future__ import annotations

import struct
from collections.abc import Sequence

from posthaste_client import (
    STATES, TLV_ADDS, TLV_LEASE, TLV_NAME, TLV_SESSION, TLV_STATE, encode_offer, encode_pattern,
    encode_tlvs, split_tlvs)

ADDS = encode_tlvs([(TLV_ADDS, b"")])  # begins each register of a registration but the first


class Settings:
    def __init__(self) -> None:
        self.name = ""
        self.capabilities: Sequence[str] = ()
        self.patterns: Sequence[str] = ()
        self.lease_ms: int | None = None
        self.draining = False

    def offers(self) -> set[str]:
        return {*self.capabilities, *self.patterns}

    def keep_only(self, offers: set[str]) -> None:
        self.capabilities = [text for text in self.capabilities if text in offers]
        self.patterns = [text for text in self.patterns if text in offers]

    def registers(self, epoch: int, room: int) -> list[bytes]:
        """The TLVs of each register. They have at most `room` bytes, and ADDS."""
        tlvs: list[tuple[int, bytes]] = [(TLV_NAME, self.name.encode())] if self.name else []
        if self.lease_ms is not None:
            tlvs.append((TLV_LEASE, struct.pack("!I", self.lease_ms)))
        if self.draining:
            tlvs.append((TLV_STATE, bytes((STATES["draining"],))))
        if epoch:
            tlvs.append((TLV_SESSION, struct.pack("!I?", epoch, False)))
        tlvs += [encode_offer(text) for text in self.capabilities]
        tlvs += [encode_pattern("glob", text) for text in self.patterns]
        first, *others = split_tlvs(tlvs, room)
        return [first, *(ADDS + part for part in others)]
