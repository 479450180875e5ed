# SPDX-License-Identifier: BSD-3-Clause
"""Finds the shared library with the client's core. wheel_builder.py uses this module too."""
from __future__ import annotations

import ctypes
import os
import sys
from collections.abc import Iterator

from .version import VERSION

VARIABLE = "POSTHASTE_LIBRARY"
ON_MACOS = sys.platform == "darwin"
INSTALLED = "libposthaste.1.dylib" if ON_MACOS else "libposthaste.so.1"
PACKAGED = "libposthaste.dylib" if ON_MACOS else "libposthaste.so"  # in the package's folder
PACKAGE = os.path.dirname(os.path.realpath(__file__))
CHECKOUT = PACKAGE.removesuffix("/tools/client/posthaste")  # PACKAGE, outside a checkout
BUILD_FOLDERS = ("build-release", "build", "build-test")


def fault_of(name: str) -> str | None:
    """Why this package cannot use a library. None: it can."""
    try:
        library = ctypes.CDLL(name)
    except OSError as error:
        return " ".join(str(error).split())
    if not hasattr(library, "ph_version"):
        return f"{name} is of an earlier version"
    library.ph_version.restype = ctypes.c_char_p
    version = library.ph_version().decode()
    return None if version == VERSION else f"{name} has version {version}"


def candidates() -> Iterator[str]:
    if os.environ.get(VARIABLE):
        yield os.path.abspath(os.environ[VARIABLE])
    packaged = os.path.join(PACKAGE, PACKAGED)
    if os.path.exists(packaged):
        yield packaged
    if CHECKOUT != PACKAGE:
        built = (os.path.join(CHECKOUT, each, "tools/client/c", INSTALLED) for each in BUILD_FOLDERS)
        yield from sorted(filter(os.path.exists, built), key=os.path.getmtime, reverse=True)
    yield INSTALLED


def path() -> str:
    """The file name for ctypes. Raises ImportError, with one line, if no library fits."""
    faults = []
    for name in candidates():
        fault = fault_of(name)
        if fault is None:
            return name
        faults.append(fault)
    remedy = "run tools/quickstart, or " if CHECKOUT != PACKAGE else ""
    raise ImportError(f"posthaste needs its C library libposthaste {VERSION}: {remedy}install this "
                      f"package with pip and a C compiler ({'; '.join(faults)})")
