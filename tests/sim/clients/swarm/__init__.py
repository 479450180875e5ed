# SPDX-License-Identifier: BSD-3-Clause
"""Swarm testing: the seed of a history also chooses what its programs and its operator do."""
