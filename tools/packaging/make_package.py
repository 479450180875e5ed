# SPDX-License-Identifier: BSD-3-Clause
"""Build the Debian packages (router, posthastectl, posthaste-gate, posthaste-link, client libraries
and Wireshark dissector), the Python wheel and sdist, and the npm tarball. The tarball is skipped
with a notice if it cannot be built, for example without Node.js or clang."""
from __future__ import annotations

import argparse
import email.utils
import os
import pathlib
import platform
import re
import runpy
import shutil
import sys
import tempfile
import time

from build_steps import HERE, ROOT, Failed, exit_status, run, step
from debian_system import machine_suite
from relink import relink

OUTPUT = ROOT / "build-packages"
RELEASE_BUILD = ROOT / "build-release"
CLIENT = ROOT / "tools/client"
RELEASE: str = runpy.run_path(str(CLIENT / "posthaste/version.py"))["VERSION"]
LIBRARY = "tools/client/c/libposthaste.so.2"
PROGRAMS = ("controlplane/posthaste", "tools/posthastectl", "tools/gate/posthaste-gate",
            "tools/link/posthaste-link")
TARGETS = (*PROGRAMS, LIBRARY)


def source_time() -> int:
    """The time of the last commit, or the present time for sources without git."""
    try:
        return int(run("git", "-C", ROOT, "log", "-1", "--format=%ct"))
    except (Failed, OSError):
        return int(time.time())


def package_version(release: str, changed: int) -> str:
    """RELEASE+TIME.COMMIT from the router's RELEASE+COMMIT: the time sorts later ones higher."""
    number, _, commit = release.partition("+")
    stamp = time.strftime("%Y%m%d.%H%M%S", time.gmtime(changed))
    return f"{number}+{stamp}.{commit}".rstrip(".")


def release_suffix() -> str:
    """Sorts the packages of one commit by their release of Debian, so that apt replaces them when
    the machine is upgraded. A Debian that is not released yet has no number, and sorts last."""
    number = platform.freedesktop_os_release().get("VERSION_ID")
    return f"~deb{number}" if number else ""


def write_debian_folder(folder: pathlib.Path, build: pathlib.Path, version: str | None) -> None:
    shutil.copytree(HERE / "debian", folder)
    (folder / "copyright").write_text(
        (ROOT / "LICENSE").read_text() + (HERE / "libstdc++.copyright").read_text())
    changed = source_time()
    release = run(build / TARGETS[0], "--version").split()[1]
    version = version or package_version(release, changed) + release_suffix()
    maintainer, = re.findall(r"^Maintainer: (.*)", (folder / "control").read_text(), flags=re.M)
    (folder / "changelog").write_text(
        f"posthaste ({version}) {machine_suite()}; urgency=medium\n"
        f"\n  * Packages of Posthaste {release}."
        "\n    See /usr/share/doc/posthaste/tools/docs/release-notes.md."
        f"\n\n -- {maintainer}  {email.utils.formatdate(changed)}\n")


def make_packages(output: pathlib.Path, build: pathlib.Path | None = None,
                  version: str | None = None) -> list[pathlib.Path]:
    if version is not None:
        run("dpkg", "--validate-version", "--", version)
    if build is None:
        build = RELEASE_BUILD
        with step("compiling a release (several minutes)"):
            run(ROOT / "tools/build_release", *TARGETS)
    for target in TARGETS:
        if not (build / target).exists():
            raise Failed(f"{build / target} is missing; compile it: ninja -C {build} {target}")
    output.mkdir(parents=True, exist_ok=True)
    with step("building the packages"), tempfile.TemporaryDirectory(prefix="posthaste-") as scratch:
        tree = pathlib.Path(scratch, "posthaste")
        write_debian_folder(tree / "debian", build, version)
        (tree / "source").symlink_to(ROOT)
        (tree / "programs").symlink_to(build.resolve())
        for program in PROGRAMS:
            relink(build, program, tree / "relinked" / pathlib.Path(program).name)
        run("dpkg-buildpackage", "--build=binary", "--no-sign", "--no-pre-clean", cwd=tree,
            env={**os.environ, "DEB_BUILD_OPTIONS": "noautodbgsym", "PATH": "/usr/bin:/bin"})
        return [collect(tree.parent, package.name.split("_")[0] + "_*.deb", output)
                for package in sorted(tree.parent.glob("*.deb"))]


def make_python_packages(output: pathlib.Path, build: pathlib.Path) -> list[pathlib.Path]:
    """The wheel, which contains the library of `build`, and the sdist."""
    with step("building the Python packages"), tempfile.TemporaryDirectory() as scratch:
        for hook in "build_wheel", "build_sdist":
            run(sys.executable, "-Bc", f"import wheel_builder; wheel_builder.{hook}({scratch!r})",
                cwd=CLIENT, env={**os.environ, "POSTHASTE_LIBRARY": str(build.resolve() / LIBRARY)})
        return [collect(pathlib.Path(scratch), pattern, output)
                for pattern in ("posthaste-*.whl", "posthaste-*.tar.gz")]


def make_npm_package(output: pathlib.Path) -> list[pathlib.Path]:
    """Returns no file if the build fails: a router's packages must not depend on the JavaScript
    toolchain, or on access to the npm registry."""
    pattern = "posthaste-*.tgz"
    try:
        if not shutil.which("npm"):
            raise Failed("npm is missing")
        with step("building the npm package"), tempfile.TemporaryDirectory() as scratch:
            # The package is built by a script, which the user's npm settings may disable.
            run("npm", "pack", "--ignore-scripts=false", "--pack-destination", scratch,
                cwd=CLIENT / "javascript")
            return [collect(pathlib.Path(scratch), pattern, output)]
    except Failed as cause:
        set_aside(output, pattern)
        print(f"package: skipped the npm tarball: {cause}\n"
              "package: it needs the npm registry and the tools of tools/bootstrap --test",
              file=sys.stderr)
        return []


def collect(folder: pathlib.Path, pattern: str, output: pathlib.Path) -> pathlib.Path:
    """Copies the only matching package from `folder` to `output`, and returns its new path."""
    package, = folder.glob(pattern)
    set_aside(output, pattern)
    return pathlib.Path(shutil.copy(package, output))


def set_aside(output: pathlib.Path, pattern: str) -> None:
    """Moves earlier versions of a package away, so that its pattern matches one file."""
    for earlier in output.glob(pattern):
        (output / "earlier").mkdir(exist_ok=True)
        earlier.replace(output / "earlier" / earlier.name)


def main() -> None:
    parser = argparse.ArgumentParser(prog="tools/package", description=__doc__,
                                     epilog="Installation guide: tools/docs/appliance.md")
    parser.add_argument("--output", type=pathlib.Path, default=OUTPUT, metavar="FOLDER",
                        help="output directory (default: build-packages); existing packages "
                        "are moved to its subdirectory 'earlier'")
    parser.add_argument("--build", type=pathlib.Path, metavar="FOLDER",
                        help="package the binaries in this build directory instead of compiling")
    parser.add_argument("--version",
                        help="Debian package version (default: derived from the release, the "
                        "time and hash of the last commit, and the Debian release)")
    parser.add_argument("--debian-only", action="store_true",
                        help="skip the Python and npm packages")
    options = parser.parse_args()
    packages = make_packages(options.output, options.build, options.version)
    if not options.debian_only:
        packages += make_python_packages(options.output, options.build or RELEASE_BUILD)
        packages += make_npm_package(options.output)
    for package in packages:
        print(package)


if __name__ == "__main__":
    sys.exit(exit_status("package", main))
