# SPDX-License-Identifier: BSD-3-Clause
"""Many flows on one bottleneck. See tests/README.md."""
