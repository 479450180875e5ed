# SPDX-License-Identifier: BSD-3-Clause
"""Answers that a test dictates: those of crowded routers and of other paths."""
from .wire import (
    ACK, DRAINING, ERROR, HEARTBEAT, MESSAGE, OVERLOADED, QUERY, QUERY_REPLY, TOO_LARGE, WANT_ERROR,
    answer_to, flags_of, tlvs_of, with_tlvs)

TLV_CODE, TLV_LIMIT, TLV_STRUCK, TLV_ABOUT, TLV_TENANT = 5, 9, 12, 15, 16
TLV_STATE, TLV_INTERVAL, TLV_WAIT = 34, 50, 51


def milliseconds(seconds):
    return round(1_000 * seconds).to_bytes(4, "big")


class Script:
    """By default it leaves all frames alone."""

    def __init__(self):
        self.lose = lambda datagram: False  # a message, before a router gets it
        self.datagram_bytes = 1_472
        self.tells_limit = False  # in the error too-large
        self.struck_max = None  # records of a pack that an error names
        self.idle_seconds = 0  # the interval that routers tell
        self.leaving = set()  # routers that say that they shut down
        self.waits = {}  # by router and type: the seconds that it names instead of serving
        self.tenants = {}  # names by id

    def answers(self, router, datagram):
        """None: the datagram goes to the router."""
        kind = datagram[3]
        if kind == MESSAGE:
            return [] if self.lose(datagram) else self._refusals(datagram)
        if (wait := self.waits.get((router, kind))) is not None:
            return [answer_to(datagram, ERROR, OVERLOADED,
                              {TLV_CODE: bytes([OVERLOADED]), TLV_WAIT: milliseconds(wait)})]
        if kind == QUERY and (name := self.tenants.get(tlvs_of(datagram).get(TLV_ABOUT))):
            return [answer_to(datagram, QUERY_REPLY, 0, {TLV_TENANT: name})]
        return None

    def _refusals(self, message):
        if len(message) <= self.datagram_bytes:
            return None
        limit = {TLV_LIMIT: self.datagram_bytes.to_bytes(2, "big") * self.tells_limit}
        return [answer_to(message, ERROR, TOO_LARGE, limit)] * (flags_of(message) & WANT_ERROR)

    def change(self, router, answer):
        if answer[3:5] == bytes((ACK, HEARTBEAT)) and self.idle_seconds:
            return with_tlvs(answer, {TLV_INTERVAL: milliseconds(self.idle_seconds),
                                      TLV_STATE: bytes([DRAINING]) * (router in self.leaving)})
        if answer[3] == ERROR and self.struck_max is not None and TLV_STRUCK in tlvs_of(answer):
            return with_tlvs(answer,
                             {TLV_STRUCK: tlvs_of(answer)[TLV_STRUCK][:2 * self.struck_max]})
        return answer
