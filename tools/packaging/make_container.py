# SPDX-License-Identifier: BSD-3-Clause
"""Build an OCI container image with the router, posthastectl, posthaste-agent,
posthaste-gate and posthaste-link. Needs root. The image has the same release of Debian as this
machine."""
from __future__ import annotations

import argparse
import os
import pathlib
import re
import shutil
import sys
import tempfile
from typing import Any

from build_steps import ROOT, Failed, exit_status, run, step
from debian_system import install_debian
from make_image import OWN_PACKAGES, own_packages
from make_package import OUTPUT, make_packages, source_time
from oci_archive import write_image
from small_system import InstalledSystem

NAME = "localhost/posthaste:latest"
USER_ID = 4747
STATE = "/var/lib/posthaste"
SECRET = f"{STATE}/default.secret"
SECOND = 10**9  # the format counts nanoseconds
PACKAGES = (*OWN_PACKAGES, "posthaste-gate", "posthaste-link", "libposthaste2")
AUTHORITIES = "etc/ssl/certs/ca-certificates.crt"
# The libraries that these load are added. DPDK finds its drivers only at run time, and so does
# libposthaste with OpenSSL and libwslay.
KEPT_PACKAGES = (*PACKAGES, "base-files", "busybox", "netbase", "librte-mempool-ring*",
                 "librte-net-null*", "libssl3*", "ncurses-base", "gcc-*-base", "python3-minimal",
                 "python3.*-minimal", "libpython3.*-minimal", "libpython3.*-stdlib",
                 "libwslay1", "ca-certificates")
LEFT_OUT = ("usr/lib/*/gconv/*", "usr/lib/systemd/*", "usr/bin/py3*", "usr/share/python3/*",
            "usr/share/bash-completion/*", "usr/share/lintian/*", "usr/share/gdb/*",
            "usr/share/gcc/*", "usr/share/posthaste*", "etc/posthaste*",
            "usr/share/ca-certificates/*", "usr/sbin/update-ca-certificates",
            "usr/share/doc/posthaste/*.*",  # links into the manual, which dpkg does not exclude
            *(f"usr/lib/python3*/lib-dynload/{module}.*"
              for module in ("_curses*", "_dbm", "nis", "readline", "_test*")),
            *(f"usr/lib/python3*/{folder}/*" for folder in ("pydoc_data", "test", "unittest")))
DPKG_OPTIONS = (*(f"path-exclude=/usr/share/{folder}/*"
                  for folder in ("doc", "info", "locale", "man")),
                "path-include=/usr/share/doc/*/copyright")
# Compiles the modules that posthaste-agent loads. On a read-only root each start would do it again.
COMPILE = """import py_compile, sys, posthaste.command, encodings.idna
for module in list(sys.modules.values()):
    if (getattr(module, "__file__", None) or "").endswith(".py"):
        py_compile.compile(module.__file__, doraise=True,
                           invalidation_mode=py_compile.PycInvalidationMode.CHECKED_HASH)"""


def settings_of(version: str) -> dict[str, Any]:
    return {
        "User": f"{USER_ID}:{USER_ID}",
        "Entrypoint": ["posthaste"],
        "Cmd": ["--listen", "0.0.0.0:4747", "--secret-file", SECRET],
        # So each container can create and keep its secret, also if the root is read-only.
        "Volumes": {STATE: {}},
        # Every engine lets every user write to /dev/shm, also if the root is read-only.
        "Env": ["PATH=/usr/bin", "LANG=C.UTF-8", "XDG_RUNTIME_DIR=/dev/shm"],
        "ExposedPorts": {"4747/udp": {}},
        "StopSignal": "SIGTERM",
        # Not the status of `check`: that also tells of warnings, and of other routers.
        "Healthcheck": {
            "Test": ["CMD-SHELL", "posthastectl --json check | grep 'ready.: *true'"],
            "Interval": 10 * SECOND, "Timeout": 6 * SECOND, "Retries": 3},
        "Labels": {"org.opencontainers.image.title": "Posthaste",
                   "org.opencontainers.image.description": "Message router for agents",
                   "org.opencontainers.image.version": version}}


def install_system(root: pathlib.Path, packages: list[pathlib.Path], mirrors: list[str]) -> None:
    # apt reads the files as a user of its own.
    with tempfile.TemporaryDirectory(prefix="posthaste-") as readable:
        os.chmod(readable, 0o755)
        files = [shutil.copyfile(package, f"{readable}/{package.name}") for package in packages]
        install_debian(root, ["busybox", "ca-certificates", "netbase", *files], mirrors,
                       ["--hook-dir=/usr/share/mmdebstrap/hooks/file-mirror-automount",
                        *(f"--dpkgopt={option}" for option in DPKG_OPTIONS)])


def copy_authorities(whole: pathlib.Path, small: pathlib.Path) -> None:
    """For wss://. No package owns this file, since a script joins it from the certificates."""
    for folder in ("etc/ssl/certs", "usr/lib/ssl"):
        (small / folder).mkdir(parents=True, exist_ok=True)
    shutil.copy(whole / AUTHORITIES, small / AUTHORITIES)
    (small / "usr/lib/ssl/cert.pem").symlink_to(f"/{AUTHORITIES}")  # where OpenSSL looks


def configure_system(root: pathlib.Path) -> None:
    for command in run("chroot", root, "/usr/bin/busybox", "--list").split():
        if not os.path.lexists(root / "usr/bin" / command):
            (root / "usr/bin" / command).symlink_to("busybox")
    for folder in ("dev", "proc", "sys", "run", "tmp", "etc/posthaste", "var/lib/posthaste"):
        (root / folder).mkdir(parents=True, exist_ok=True)
    (root / "tmp").chmod(0o1777)
    # A new volume gets this owner. OpenShift runs containers as any user of the group 0.
    os.chown(root / "var/lib/posthaste", USER_ID, 0)
    (root / "var/lib/posthaste").chmod(0o770)
    (root / "etc/passwd").write_text(
        f"root:x:0:0::/:/bin/sh\nposthaste:x:{USER_ID}:{USER_ID}::/var/lib/posthaste:/bin/sh\n")
    (root / "etc/group").write_text(f"root:x:0:\nposthaste:x:{USER_ID}:\n")
    (root / "etc/nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: files dns\n")
    run("chroot", root, "/usr/bin/python3", "-B", "-c", COMPILE, env={"PATH": os.environ["PATH"]})
    for program in ("posthaste", "posthastectl", "posthaste-agent", "posthaste-gate",
                    "posthaste-link"):
        run("chroot", root, "/usr/bin/env", "PYTHONDONTWRITEBYTECODE=1", f"/usr/bin/{program}",
            "--help")


def image_name(text: str) -> str:
    part = r"[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*"
    if not re.fullmatch(rf"(?:[a-z0-9.-]+:\d+/)?{part}(?:/{part})*:\w[\w.-]{{0,127}}", text, re.A):
        raise argparse.ArgumentTypeError(f"'{text}' is not REPOSITORY:TAG, as in {NAME}")
    return text


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/container", description=__doc__,
                                     epilog="How to use the image: tools/docs/containers.md")
    parser.add_argument("--output", type=pathlib.Path, metavar="FILE",
                        default=ROOT / "build-container/posthaste.tar",
                        help="output tar file (default: build-container/posthaste.tar)")
    parser.add_argument("--packages", type=pathlib.Path, metavar="FOLDER",
                        help="use the packages that tools/package wrote to this directory")
    parser.add_argument("--name", type=image_name, default=NAME, metavar="REPOSITORY:TAG",
                        help="image name and tag (default: %(default)s)")
    parser.add_argument("--mirror", action="append", default=[],
                        help="address of a Debian mirror, or a line for sources.list; may be "
                        "repeated (default: this machine's mirrors)")
    return parser.parse_args()


def main() -> None:
    options = parse_arguments()
    if options.output.exists() and not options.output.is_file():
        raise Failed(f"{options.output} is not a regular file; name a file, such as posthaste.tar")
    if os.geteuid() != 0:
        raise Failed("installing a system needs root; run: sudo tools/container")
    os.umask(0o022)
    if options.packages is None:
        make_packages(OUTPUT)
    packages = own_packages(options.packages or OUTPUT, PACKAGES)
    version = run("dpkg-deb", "--field", packages[0], "Version").strip()
    options.output.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="container-", dir=options.output.parent) as scratch:
        whole, small, image = (pathlib.Path(scratch, name).resolve()
                               for name in ("whole", "small", "image"))
        with step("installing Debian (a minute)"):
            install_system(whole, packages, options.mirror)
        with step("writing the image"):
            system = InstalledSystem(whole, LEFT_OUT)
            system.copy(system.needed_by(KEPT_PACKAGES), small)
            copy_authorities(whole, small)
            configure_system(small)
            write_image(image, small, options.name, settings_of(version), source_time())
            image.replace(options.output)
    print(options.output)


if __name__ == "__main__":
    sys.exit(exit_status("container", main))
