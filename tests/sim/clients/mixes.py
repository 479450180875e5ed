# SPDX-License-Identifier: BSD-3-Clause
"""Which cores meet in a test: this one alone, which is quick, or with the released Python core."""
import os

import pytest

HISTORIES = int(os.environ.get("POSTHASTE_HISTORIES", "60"))
FIRST_SEED = int(os.environ.get("POSTHASTE_FIRST_SEED", "0"))
KINDS = ("peer", "c")
SLOW = pytest.mark.slow
OLD_CORE = pytest.mark.old_core
ALONE_AND_MIXED = pytest.mark.parametrize(
    "cores", [pytest.param(False, id="c"), pytest.param(True, id="mixed", marks=OLD_CORE)],
    indirect=True)
# For fixtures: the kind of the side that begins, and that of the other side.
PAIRS = [pytest.param(("c", "c"), id="c"),
         pytest.param(("c", "peer"), id="c-released", marks=OLD_CORE),
         pytest.param(("peer", "c"), id="released-c", marks=OLD_CORE)]


def cores_for(pair, request):
    """As the fixture `cores`, for one of PAIRS."""
    return {"c": request.getfixturevalue("core"),
            "peer": request.getfixturevalue("earlier_core" if "peer" in pair else "core")}


def seeds_in_parts(count, mixed=True):
    """Gives a test the arguments `seeds` and `cores`. A third of the seeds is quick, and another
    third has both cores, if they may be mixed."""
    seeds = range(FIRST_SEED, FIRST_SEED + count)
    return pytest.mark.parametrize("seeds, cores", [
        pytest.param(seeds[:count // 3], False, id="first"),
        pytest.param(seeds[count // 3:2 * count // 3], False, id="others", marks=SLOW),
        pytest.param(seeds[2 * count // 3:], mixed, id="mixed" if mixed else "last",
                     marks=OLD_CORE if mixed else SLOW)],
        indirect=["cores"])
