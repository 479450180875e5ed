# SPDX-License-Identifier: BSD-3-Clause
"""Which seeds the tests with seeded histories run."""
import os

import pytest

HISTORIES = int(os.environ.get("POSTHASTE_HISTORIES", "60"))
FIRST_SEED = int(os.environ.get("POSTHASTE_FIRST_SEED", "0"))


def seeds_in_parts(count):
    """Gives a test the argument `seeds`, in three cases. Only the first is quick."""
    seeds = range(FIRST_SEED, FIRST_SEED + count)
    return pytest.mark.parametrize("seeds", [
        pytest.param(seeds[:count // 3], id="first"),
        pytest.param(seeds[count // 3:2 * count // 3], id="others", marks=pytest.mark.slow),
        pytest.param(seeds[2 * count // 3:], id="last", marks=pytest.mark.slow)])
