# SPDX-License-Identifier: BSD-3-Clause
"""Each type of port."""
