# SPDX-License-Identifier: BSD-3-Clause
"""The version of the package in a checkout, from its meson.build. In a wheel or a Debian package,
wheel_builder.py has replaced this file by one that states the version."""
import pathlib
import re

UNKNOWN = "0+unknown"  # of a copy of the package outside its checkout


def version_of_checkout() -> str:
    try:
        text = (pathlib.Path(__file__).parent / "../../../meson.build").read_bytes()
    except OSError:
        return UNKNOWN
    found = re.search(rb"^project\(\s*'posthaste',[^)]*?\bversion\s*:\s*'([\w.+]+)'", text, re.M)
    return found[1].decode() if found else UNKNOWN


VERSION = version_of_checkout()
