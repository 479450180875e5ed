# SPDX-License-Identifier: BSD-3-Clause
"""Authentication, access rules, policies and quotas."""
