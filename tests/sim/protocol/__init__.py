# SPDX-License-Identifier: BSD-3-Clause
"""Tests of the client protocol: requests, streams, registration and the choice of a router."""
