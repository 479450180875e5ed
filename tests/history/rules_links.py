# SPDX-License-Identifier: BSD-3-Clause
"""The streams of posthaste-link keep their bytes, and go on wherever a working way exists."""
from __future__ import annotations

from collections.abc import Iterator

from .agents import LINKS
from .record import Record
from .rules_service import DEAF_SECONDS
from .violation import Violation, revocations, without_way

GONE_SECONDS = 2.0  # the shortest outage after which a link may reset a stream


def streams(record: Record) -> Iterator[Violation]:
    revoked = revocations(record)
    wayless = {name: [span for end in ends for span in without_way(record, end)]
               for name, ends in LINKS.items()}
    for span, name, outcome, text in record.echoes:
        ends = tuple(end.name for end in LINKS[name])
        if outcome == "damaged":
            yield Violation("damaged", span, ends, f"a stream to {name}: {text}")
        elif outcome == "failed" and not any(map(span.overlaps, revoked + wayless[name])):
            yield Violation("reset", span, ends, f"a stream to {name}: {text}",
                            record.stalled(span) >= GONE_SECONDS)
        for part in span.without(wayless[name]):
            if part.seconds > DEAF_SECONDS:
                yield Violation("deaf", part, ends,
                                f"a stream to {name} stood still for {part.seconds:.2f} s",
                                part.seconds - record.stalled(part) <= DEAF_SECONDS)


RULES = (streams,)
