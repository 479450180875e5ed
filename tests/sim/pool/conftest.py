# SPDX-License-Identifier: BSD-3-Clause
"""The pool of a test."""
import contextlib

import pytest

from sim.pool.replicas import Pool


@pytest.fixture(name="pool")
def pool_with_one_caller(core):
    with contextlib.closing(Pool(core)) as pool:
        yield pool
