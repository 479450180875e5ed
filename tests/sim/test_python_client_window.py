# SPDX-License-Identifier: BSD-3-Clause
"""The congestion window of the Python package."""
import math

import pytest

import lab.laboratory  # noqa: F401  (it puts the package on the search path)
from posthaste.congestion import DECREASE, SAMPLES, WINDOW_FIRST, RoundTrip, Window


@pytest.mark.parametrize("least, factor", [(0.090, 0.9), (0.500, DECREASE), (math.inf, DECREASE)])
def test_a_loss_never_widens_it_whatever_timeouts_have_left_of_the_least_trip(least, factor):
    trip, window = RoundTrip(), Window()
    for seconds in SAMPLES * [0.010] + SAMPLES * [0.100]:
        trip.sample(seconds, 0.0)
    assert trip.queued
    trip.least = least
    window.lost(1, 2, trip)
    assert window.size == pytest.approx(WINDOW_FIRST * factor)


def test_a_loss_shrinks_the_window_while_the_least_round_trip_is_forgotten():
    trip, window = RoundTrip(), Window()
    trip.queued, trip.recent = True, 0.01
    window.lost(0, 1, trip)
    assert window.size == pytest.approx(0.7 * 32)
