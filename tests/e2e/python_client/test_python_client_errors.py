# SPDX-License-Identifier: BSD-3-Clause
"""The exceptions of the Python package."""
import pickle

import pytest

import lab.laboratory  # noqa: F401  (it puts the package on the search path)
import posthaste

CLASSES = [each for each in vars(posthaste).values()
           if isinstance(each, type) and issubclass(each, posthaste.PosthasteError)]


@pytest.mark.parametrize("kind", CLASSES)
def test_errors_can_be_pickled(kind):
    error = kind(3, "detail") if issubclass(kind, posthaste.Refused) else kind("text")
    copy = pickle.loads(pickle.dumps(error))
    assert (type(copy), str(copy), vars(copy)) == (kind, str(error), vars(error))
