# SPDX-License-Identifier: BSD-3-Clause
"""A mock router that knows no provider, and may lack those of the names "starting" and "full"."""
import math

from fields import EXTENDED, MESSAGE, OVERLOADED, QUERY, QUERY_REPLY, UNREACHABLE, UNSETTLED
from frames import Frame, read_tlvs
from harness import ROUTER, router_error
from testkit.c_programs import MockRouter

UNKNOWN_CAPABILITY, TLV_NAME, TLV_FLAGS, TLV_CAUSE, ACCEPTS_PARTIAL = 2, 1, 40, 62, 32
CAUSES = {b"starting": 1, b"full": 4}
TO_ALL = 2


class IncompleteRouter(MockRouter):
    """It becomes complete once it has refused `refusals` queries."""

    def __init__(self, refusals=math.inf):
        self.refusals = refusals
        super().__init__()

    def receive(self, timeout=0.0):
        frame = super().receive(timeout)
        if frame is not None and frame.type == QUERY:
            self._answer_query(frame, dict(read_tlvs(frame.data)))
        elif frame is not None and frame.type == MESSAGE and frame.addressing & 15 != TO_ALL:
            self._refuse(frame, UNKNOWN_CAPABILITY, CAUSES.get(dict(frame.tlvs).get(TLV_NAME)))
        return frame

    def _refuse(self, frame, code, cause):
        self.send(router_error(frame, code, UNSETTLED, bytes((TLV_CAUSE, 1, cause))) if cause else
                  router_error(frame, code))

    def _answer_query(self, query, tlvs):
        cause = CAUSES.get(tlvs[TLV_NAME], 0) if self.refusals else 0
        if cause and not tlvs[TLV_FLAGS][0] & ACCEPTS_PARTIAL:
            self.refusals -= 1
            self._refuse(query, OVERLOADED, cause)
        else:
            flags = EXTENDED | (UNSETTLED | UNREACHABLE) * bool(cause)
            self.send(Frame(QUERY_REPLY, cause, 0, flags, query.source, ROUTER, *query.ids))
