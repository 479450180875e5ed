# SPDX-License-Identifier: BSD-3-Clause
"""Where the core looks for OpenSSL's libcrypto."""

# File names that it tries in place of the usual ones. Set them before the first Agent.
LIBRARIES: tuple[str, ...] = ()
