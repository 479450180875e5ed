# SPDX-License-Identifier: BSD-3-Clause
"""Build a minimal Debian disk image with the router, for UEFI and BIOS. Needs root. The image
has the same release of Debian as this machine."""
from __future__ import annotations

import argparse
import os
import pathlib
import re
import shlex
import shutil
import sys
import tempfile
from collections.abc import Sequence

from build_steps import HERE, ROOT, Failed, exit_status, run, step
from debian_system import install_debian, machine_suite
from disk import write_disk
from machine_settings import read_machine
from make_package import OUTPUT, make_packages
from service_steps import Refused

OWN_PACKAGES = ("posthaste", "posthastectl", "python3-posthaste")
DEBIAN_PACKAGES = ("bash-completion", "dbus", "dpdk", "e2fsprogs", "ethtool", "iputils-ping",
                   "less", "libnss-myhostname", "linux-image-amd64", "login", "man-db", "nano",
                   "nftables", "passwd", "procps", "systemd-resolved", "systemd-sysv",
                   "systemd-timesyncd", "udev", "zstd",
                   # A pattern, which may match nothing: where there is no such package, systemd
                   # has the program.
                   "?exact-name(systemd-repart)")
UNUSED_MODULES = ("sound", "drivers/gpu", "drivers/media", "drivers/net/wireless", "net/wireless",
                  "net/mac80211", "arch/x86/kvm")
UNUSED_UNITS = ("apt-daily.timer", "apt-daily-upgrade.timer", "man-db.timer", "dpdk",
                "e2scrub_reap", "modprobe@drm", "modprobe@fuse", "modprobe@configfs",
                "modprobe@dm_mod", "modprobe@loop", "systemd-binfmt")
DPKG_OPTIONS = ("path-exclude=/usr/share/locale/*", "path-exclude=/usr/share/doc/*",
                "path-include=/usr/share/doc/*/copyright",
                "path-include=/usr/share/doc/*posthaste*",
                *(f"path-exclude={top}/modules/*/kernel/{folder}/*"
                  for top in ("/lib", "/usr/lib") for folder in UNUSED_MODULES))
# Files that tell of the machine that made the image, or that each machine must make for itself.
PRIVATE_FILES = ("etc/*resolv.conf*", "etc/ssh/ssh_host_*", "run/**/*resolv*",
                 "var/lib/dbus/machine-id", "var/lib/posthaste/*", "var/lib/systemd/random-seed",
                 "var/log/**/*")


def own_packages(folder: pathlib.Path, names: Sequence[str] = OWN_PACKAGES) -> list[pathlib.Path]:
    packages = []
    for name in names:
        found = list(folder.glob(f"{name}_*.deb"))
        if len(found) != 1:
            raise Failed(f"{folder} must have one file {name}_*.deb, but has {len(found)}; "
                         "tools/package makes it")
        packages += found
    return packages


def check_options(options: argparse.Namespace) -> None:
    """Finds errors before the long steps."""
    if options.output.exists() and not options.output.is_file():
        raise Failed(f"{options.output} is not a regular file; name a file, and copy it with dd")
    try:
        read_machine(options.machine)
    except Refused as error:
        raise Failed(f"{options.machine}: {error}") from error
    if options.ssh_key and not re.search(rb"(ssh|ecdsa)-\S+ AAAA", options.ssh_key.read_bytes()):
        raise Failed(f"{options.ssh_key} has no public key; name a file such as id_ed25519.pub")
    if os.geteuid() != 0:
        raise Failed("installing a system needs root; run: sudo tools/image")


def install_system(root: pathlib.Path, packages: list[pathlib.Path],
                   options: argparse.Namespace) -> None:
    # apt reads the files as a user of its own.
    with tempfile.TemporaryDirectory(prefix="posthaste-") as readable:
        os.chmod(readable, 0o755)
        files = [shutil.copyfile(package, f"{readable}/{package.name}") for package in packages]
        initramfs = shlex.quote(str(HERE / "image/initramfs-tools"))
        ssh = ["openssh-server"] if options.ssh_key else []
        install_debian(root, [*DEBIAN_PACKAGES, *ssh, *options.include, *files], options.mirror,
                       ["--hook-dir=/usr/share/mmdebstrap/hooks/file-mirror-automount",
                        "--essential-hook=echo man-db man-db/auto-update boolean false | "
                        'chroot "$1" debconf-set-selections',
                        f'--essential-hook=cp -r {initramfs} "$1/etc"',
                        *(f"--dpkgopt={option}" for option in DPKG_OPTIONS)])


def configure_system(root: pathlib.Path, options: argparse.Namespace) -> None:
    for pattern in PRIVATE_FILES:
        for path in root.glob(pattern):
            if not path.is_dir():
                path.unlink()
    if not options.keep_mirror:
        (root / "etc/apt/sources.list").write_text(
            f"# For updates, name a mirror of Debian here: deb ADDRESS {machine_suite()} main\n")
    for file in (HERE / "image").rglob("*"):
        if file.is_file():
            run("install", "-D", "-m", "755" if os.access(file, os.X_OK) else "644", file,
                root / "etc" / file.relative_to(HERE / "image"))
    # With its own copy of service_steps.py, the machine has a network whatever is installed later.
    run("install", "-D", "-m", "644", "-t", root / "usr/local/lib/posthaste",
        HERE / "machine_settings.py", HERE / "service_steps.py")
    run("install", HERE / "update-grub", root / "usr/local/sbin")
    (root / "etc/default/grub.d").mkdir(exist_ok=True)
    (root / "etc/machine-id").write_text("")
    (root / "etc/resolv.conf").symlink_to("../run/systemd/resolve/resolv.conf")
    if options.config:
        shutil.copyfile(options.config, root / "etc/posthaste/posthaste.ini")
    if options.ssh_key:
        run("install", "-D", "-m", "600", options.ssh_key, root / "root/.ssh/authorized_keys")
    run("chroot", root, "passwd", "--delete", "--expire", "root")
    run("chroot", root, "systemctl", "enable", "systemd-networkd", "posthaste-machine")
    run("chroot", root, "systemctl", "mask", *UNUSED_UNITS)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/image", description=__doc__,
                                     epilog="How to use the image: tools/docs/appliance.md")
    parser.add_argument("--output", type=pathlib.Path, metavar="FILE",
                        default=ROOT / "build-image/posthaste.img",
                        help="output raw disk image (default: build-image/posthaste.img)")
    parser.add_argument("--packages", type=pathlib.Path, metavar="FOLDER",
                        help="use the packages that tools/package wrote to this directory")
    parser.add_argument("--config", type=pathlib.Path, metavar="FILE",
                        help="router configuration file (default: the packaged one)")
    parser.add_argument("--machine", type=pathlib.Path, metavar="FILE",
                        default=HERE / "machine.ini",
                        help="host name, password and management interface "
                        "(default: tools/packaging/machine.ini, which uses DHCP)")
    parser.add_argument("--ssh-key", type=pathlib.Path, metavar="FILE",
                        help="install an SSH server, and let these public keys log in as root")
    parser.add_argument("--include", action="append", default=[], metavar="PACKAGE",
                        help="additional Debian package to install; may be repeated")
    parser.add_argument("--mirror", action="append", default=[],
                        help="address of a Debian mirror, or a line for sources.list; may be "
                        "repeated (default: this machine's mirrors)")
    parser.add_argument("--keep-mirror", action="store_true",
                        help="leave the mirrors in the image, for updates")
    return parser.parse_args()


def main() -> None:
    options = parse_arguments()
    check_options(options)
    os.umask(0o022)
    if options.packages is None:
        make_packages(OUTPUT)
    packages = own_packages(options.packages or OUTPUT)
    options.output.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="image-", dir=options.output.parent) as scratch:
        root, efi, router, disk = (pathlib.Path(scratch, name).resolve()
                                   for name in ("system", "efi", "router", "disk"))
        if options.config:
            run("dpkg-deb", "--extract", packages[0], router)
            run(router / "usr/bin/posthaste", "--elsewhere", "--check", options.config)
        with step("installing Debian (several minutes)"):
            install_system(root, packages, options)
            configure_system(root, options)
        with step("writing the disk"):
            efi.mkdir()
            shutil.copyfile(options.machine, efi / "machine.ini")
            write_disk(disk, root, efi)
            disk.replace(options.output)
    print(options.output)


if __name__ == "__main__":
    sys.exit(exit_status("image", main))
