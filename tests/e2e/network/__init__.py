# SPDX-License-Identifier: BSD-3-Clause
"""Bonds, VLANs, uplinks, VRRP and BGP."""
