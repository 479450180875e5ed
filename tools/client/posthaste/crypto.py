# SPDX-License-Identifier: BSD-3-Clause
"""The search list for OpenSSL's libcrypto."""

# File names to load instead of the default ones. Set this before creating the first Agent.
LIBRARIES: tuple[str, ...] = ()
