# SPDX-License-Identifier: BSD-3-Clause
"""Makes the Debian packages: the router, posthastectl, posthaste-gate, posthaste-link, the clients
and the Wireshark dissector."""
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

OUTPUT = ROOT / "build-packages"
RELEASE: str = runpy.run_path(str(ROOT / "tools/client/posthaste/version.py"))["VERSION"]
TARGETS = ("controlplane/posthaste", "tools/posthastectl", "tools/gate/posthaste-gate",
           "tools/link/posthaste-link", f"tools/client/c/libposthaste.so.{RELEASE}")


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
    shutil.copy(ROOT / "LICENSE", folder / "copyright")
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
        build = ROOT / "build-release"
        with step("compiling a release (some minutes)"):
            run(ROOT / "tools/build_release", *TARGETS)
    for target in TARGETS:
        if not (build / target).exists():
            raise Failed(f"{build / target} is missing; compile it: ninja -C {build} {target}")
    output.mkdir(parents=True, exist_ok=True)
    with step("making the packages"), tempfile.TemporaryDirectory(prefix="posthaste-") as scratch:
        tree = pathlib.Path(scratch, "posthaste")
        write_debian_folder(tree / "debian", build, version)
        (tree / "source").symlink_to(ROOT)
        (tree / "programs").symlink_to(build.resolve())
        run("dpkg-buildpackage", "--build=binary", "--no-sign", "--no-pre-clean", cwd=tree,
            env={**os.environ, "DEB_BUILD_OPTIONS": "noautodbgsym", "PATH": "/usr/bin:/bin"})
        made = sorted(tree.parent.glob("*.deb"))
        for package in made:
            set_aside(output, package.name.split("_")[0])
            shutil.copy(package, output)
    return [output / package.name for package in made]


def set_aside(output: pathlib.Path, name: str) -> None:
    """Moves earlier versions of a package away, so that NAME_*.deb names one file."""
    for earlier in output.glob(f"{name}_*.deb"):
        (output / "earlier").mkdir(exist_ok=True)
        earlier.replace(output / "earlier" / earlier.name)


def main() -> None:
    parser = argparse.ArgumentParser(prog="tools/package", description=__doc__,
                                     epilog="How to install them: tools/docs/appliance.md")
    parser.add_argument("--output", type=pathlib.Path, default=OUTPUT, metavar="FOLDER",
                        help="for the packages (build-packages); those that are there already "
                        "move to its subfolder 'earlier'")
    parser.add_argument("--build", type=pathlib.Path, metavar="FOLDER",
                        help="take the programs of this build folder, and compile nothing")
    parser.add_argument("--version",
                        help="of the packages (the release, the last commit's time, the commit, "
                        "the release of Debian)")
    options = parser.parse_args()
    for package in make_packages(options.output, options.build, options.version):
        print(package)


if __name__ == "__main__":
    sys.exit(exit_status("package", main))
