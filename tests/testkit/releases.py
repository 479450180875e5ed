# SPDX-License-Identifier: BSD-3-Clause
"""Routers and clients of each earlier release, for fixtures that have a case for each."""
import contextlib

import pytest

from lab.laboratory import program
from lab.namespaces import run
from testing import earlier_release

FIRST = "0.1.0"  # the fixtures earlier_build and earlier_clients have it
RELEASES = list(earlier_release.RELEASES)
LATER = [release for release in RELEASES if release != FIRST]


def marks_of(release):
    """.ci/run tests compatibility with the latest release, and prerelease with the older ones."""
    return [pytest.mark.slow if release == earlier_release.LATEST else pytest.mark.prerelease]


def cases(names, *more):
    """One marked case for each release. `more` has the values of further parameters."""
    return [pytest.param(name, *more, marks=marks_of(name)) for name in names]


@contextlib.contextmanager
def commit_of(release):
    """Skips the test where the history lacks the commit."""
    try:
        yield earlier_release.RELEASES[release]
    except earlier_release.MissingCommit as missing:
        pytest.skip(str(missing))


def build_of(release, request):
    """The folder with the router of a release."""
    if release == FIRST:
        return request.getfixturevalue("earlier_build")
    with commit_of(release) as commit:
        build = earlier_release.build_of(commit, optimized=False)
    assert run(program(build, "posthaste"), "--version").stdout.startswith(f"posthaste {release}+")
    return build


def clients_of(release, request):
    """The folder of earlier_release.clients_of(), with a link for -lposthaste."""
    if release == FIRST:
        return request.getfixturevalue("earlier_clients")
    return unpack_clients(release, request.getfixturevalue("tmp_path_factory").mktemp(release))


def unpack_clients(release, folder):
    with commit_of(release) as commit:
        earlier_release.clients_of(folder, commit, quick=True)
    (folder / "build-release/tools/client/c/libposthaste.so").symlink_to("libposthaste.so.1")
    return folder
