# SPDX-License-Identifier: BSD-3-Clause
"""Plants defects in a copy of the sources, and searches for each.

The copy is compiled once with all of them. A variable of the environment switches one on."""
from __future__ import annotations

import pathlib
import shutil
import subprocess
import tempfile
from functools import partial
from typing import NamedTuple

from lab import clock
from runner.builds import OPTIMIZED
from runner.report import ROOT

from .run import SECONDS
from .search import tries, try_seed
from .simulator import PROGRAM

SEARCH_SECONDS = 600
CORE = "tools/client/c/protocol/"


class Defect(NamedTuple):
    name: str
    file: str
    right: str  # an expression that the file has once
    wrong: str


DEFECTS = (
    Defect("gossip: a member refutes no accusation", "gossip/membership/rules.cpp",
           "raise_incarnation(accused)", "void()"),
    Defect("gossip: the first claim wins", "gossip/claims/claim_store_best.cpp",
           "holds_over(claimant, holder)", "false"),
    Defect("leases: one ends 2 s early", "routing/rib/leases.cpp",
           "std::clamp(held_ms, record.heard_ms, record.heard_ms + kHeldMaxMs)",
           "std::max(held_ms, record.heard_ms) - 2'000"),
    Defect("leases: a router's pause counts against agents", "routing/rib/leases.cpp",
           "std::max(record.heard_ms, from_ms_)", "record.heard_ms"),
    Defect("VRRP: a master never yields", "controlplane/shared_address/virtual_router.cpp",
           "yields_to(other)", "false"),
    Defect("VRRP: a backup waits too long", "controlplane/shared_address/virtual_router.cpp",
           "3 * std::uint64_t{master_interval_ms_}", "9 * std::uint64_t{master_interval_ms_}"),
    Defect("store: a commit is not synced", "controlplane/store/database.cpp",
           '"PRAGMA synchronous = FULL"', '"PRAGMA synchronous = NORMAL"'),
    Defect("store: an agent that left stays", "controlplane/store/store_file.cpp",
           '"DELETE FROM agent WHERE id = ?"', '"DELETE FROM agent WHERE id = ? AND 0"'),
    Defect("client: any provider takes a repetition", CORE + "arrivals/accepting.c",
           "(frame->flags & REPEATED) != 0 ||", "false ||"),
    Defect("client: an unsettled router is believed", CORE + "registration/registration.c",
           "(UNREACHABLE | UNSETTLED)", "UNREACHABLE"),
    Defect("pub/sub: a message is given up instead of retransmitted", CORE + "feeds/feed_history.c",
           "cut->member != NULL && (*record_at(cursor) & REJECTED) != 0", "cut->member != NULL"),
    Defect("pool: the recall of a started request is confirmed", CORE + "pool/backlog.c",
           "!is_unstarted(core, job)", "false"),
    Defect("pool: a later turn overtakes a handover", CORE + "pool/handover.c",
           "handover_must_wait(core, arrival->sender, order, NULL)", "false"),
    Defect("pool: a free slot is never offered", CORE + "pool/slots.c",
           "!wants_requests(core, caller, probe)", "true"),
    Defect("pub/sub: a long subscriber list is abandoned", CORE + "feeds/feed_list.c",
           "query->count >= PROVIDERS_MAX", "query->pages > 1"),
    Defect("pub/sub: an unconfirmed subscriber is not polled", CORE + "feeds/feed_list.c",
           "(one->flags & LISTED_EXTENDED) != 0", "false"),
    Defect("pub/sub: closing does not wait for a failover", CORE + "feeds/feed_list.c",
           "(LISTED_DRAINING | LISTED_STOPPED)", "LISTED_UNAVAILABLE"),
    Defect("pub/sub: registering again resets the offer's age", CORE + "registration/offer_list.c",
           "offer->accepted_at != 0 ? offer->accepted_at : max_u64(now, 1)", "now"),
)


def plant(number: int, text: str) -> str:
    name, file, right, wrong = DEFECTS[number]
    assert text.count(right) == 1, f"{name}: {file} must have `{right}` once"
    return "#include <stdlib.h>\n" + text.replace(
        right, f'(getenv("DEFECT_{number}") ? {wrong} : {right})')


def compile_copy(copy: pathlib.Path) -> pathlib.Path:
    """The copy must pass a seed while no defect is switched on."""
    shutil.copytree(ROOT, copy, ignore=shutil.ignore_patterns("build", "build-*", ".*"))
    for number, defect in enumerate(DEFECTS):
        (copy / defect.file).write_text(plant(number, (copy / defect.file).read_text()))
    subprocess.run(["env", "-u", "POSTHASTE_BUILD", str(copy / "tools/simulate")], check=True,
                   stdout=subprocess.DEVNULL)
    return copy / OPTIMIZED.name


def search_for(name: str, build: pathlib.Path, sound: pathlib.Path, seed: int, jobs: int) -> bool:
    """A seed counts only if it passes with `sound`, where the defect is off."""
    begin, found = clock.now(), ""
    for tried in tries(partial(try_seed, build, None, SECONDS), seed, jobs):
        if clock.now() > begin + SEARCH_SECONDS:
            break
        if tried.violations and not try_seed(sound, None, SECONDS, tried.seed).violations:
            found = f"seed {tried.seed}, {tried.violations[0]}"
            break
    print(f"{name}: after {clock.now() - begin:.0f} s, {found or 'not found'}", flush=True)
    return bool(found)


def find_all(seed: int, jobs: int) -> bool:
    with tempfile.TemporaryDirectory() as folder:
        build, found = pathlib.Path(folder), 0
        sound, script = compile_copy(build / "copy"), build / PROGRAM
        script.parent.mkdir(parents=True)
        script.touch(0o755)
        script.with_suffix(".real").symlink_to(sound / PROGRAM)
        for number, defect in enumerate(DEFECTS):
            script.write_text(f'#!/bin/sh\nDEFECT_{number}=1 exec "$0.real" "$@"\n')
            found += search_for(defect.name, build, sound, seed, jobs)
    print(f"{found} of {len(DEFECTS)} defects found")
    return found == len(DEFECTS)
