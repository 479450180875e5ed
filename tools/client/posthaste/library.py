# SPDX-License-Identifier: BSD-3-Clause
"""Finds the shared library with the client's core. wheel_builder.py uses this module too."""
from __future__ import annotations

import contextlib
import ctypes
import functools
import os
import sys
import tempfile
from collections.abc import Iterator
from typing import IO

from .version import VERSION

NAME = "libposthaste.2.dylib" if sys.platform == "darwin" else "libposthaste.so.2"
WSLAY = "libwslay.so.1"  # the WebSocket library for gates; few systems have it, so wheels do
PACKAGE = os.path.dirname(os.path.realpath(__file__))
CHECKOUT = PACKAGE.removesuffix("/tools/client/posthaste")  # equals PACKAGE outside a checkout
BUILD_FOLDERS = ("build-release", "build", "build-test")
SANITIZERS = ("__asan_init", "__tsan_init")  # a library with one needs its runtime in the process
EDITABLE_FOLDER = "posthaste.libs"  # on Python's path; `pip install -e` puts the library there


def fault_of(name: str) -> str | None:
    """Why this package cannot use a library. None: it can."""
    other_version = f"{name} has a different version"
    # A copy of the package does not know its version, so it takes any library that tells one.
    wanted = "" if VERSION.startswith("0+") else VERSION
    try:
        if name != NAME:
            # A loaded library stays, and the loader would return it for NAME too. One with a
            # sanitizer may end the process. So the file is searched first.
            with open(name, "rb") as file:
                content = file.read()
            if not all(f"{text}\0".encode() in content for text in (wanted, "ph_version")):
                return other_version
            if any(f"{function}\0".encode() in content and not hasattr(ctypes.CDLL(None), function)
                   for function in SANITIZERS):
                return f"{name} is built with a sanitizer"
        library = ctypes.CDLL(name)
    except OSError as error:
        return " ".join(str(error).split())
    if not hasattr(library, "ph_version"):
        return other_version
    library.ph_version.restype = ctypes.c_char_p
    return None if wanted in ("", library.ph_version().decode()) else other_version


def chosen() -> str | None:
    """The file that the environment names."""
    name = os.environ.get("POSTHASTE_LIBRARY")
    return os.path.abspath(name) if name else None


@functools.cache
def extracted(library: str) -> tuple[str, IO[bytes]] | None:
    """A loadable copy of a library if the package is in a zip file, and the open file that keeps
    the copy alive. On Linux it needs no writable or executable folder."""
    try:
        content = globals()["__loader__"].get_data(os.path.join(os.path.dirname(__file__), library))
    except (AttributeError, OSError):
        return None
    file: IO[bytes]
    if hasattr(os, "memfd_create") and os.path.isdir("/proc/self/fd"):
        file = open(os.memfd_create(library), "wb", closefd=False)
        name = f"/proc/self/fd/{file.fileno()}"
    else:
        file = tempfile.NamedTemporaryFile(suffix=library)
        name = file.name
    file.write(content)
    file.flush()
    return name, file


def bundled(library: str) -> Iterator[str]:
    """The package's own copy of a library, if it has one."""
    if os.path.exists(name := os.path.join(PACKAGE, library)):
        yield name
    elif (copy := extracted(library)) is not None:
        yield copy[0]


def preload_wslay() -> None:
    """Lets the C library find the wheel's wslay: dlopen() takes a loaded library by its soname. The
    system's copy comes first, because it gets security updates. If neither loads, UDP still works,
    and the error for a gate names the package to install."""
    for copy in bundled(WSLAY):
        for name in WSLAY, copy:
            with contextlib.suppress(OSError):
                ctypes.CDLL(name)
                return


def candidates() -> Iterator[str]:
    if (name := chosen()) is not None:
        yield name
    yield from bundled(NAME)
    if CHECKOUT != PACKAGE:
        built = [os.path.join(CHECKOUT, each, "tools/client/c", NAME) for each in BUILD_FOLDERS]
        built += [os.path.join(each, EDITABLE_FOLDER, NAME) for each in sys.path
                  if os.path.isabs(each)]
        yield from sorted(filter(os.path.exists, built), key=os.path.getmtime, reverse=True)
    yield NAME  # an installed one


def path() -> str:
    """The file name for ctypes. Raises ImportError, with one line, if no library fits."""
    faults = []
    for name in candidates():
        if (fault := fault_of(name)) is None:
            return name
        faults.append(fault)
    build = "run tools/build_release libposthaste, or " if CHECKOUT != PACKAGE else ""
    raise ImportError(f"the C library libposthaste {VERSION} is missing: {build}install the "
                      f"package posthaste with pip and GCC 16 ({'; '.join(faults)})")
