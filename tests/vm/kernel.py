# SPDX-License-Identifier: BSD-3-Clause
"""Debian's kernel as files in a build folder. No kernel package is installed on this machine."""
from __future__ import annotations

import lzma
import pathlib
import re
import shutil
import subprocess
import tarfile
import tempfile

from lab.laboratory import ROOT
from lab.namespaces import run

PACKAGE = "linux-image-amd64"  # depends on the package that has the kernel
IMAGE = "vmlinuz"
# In order of loading: the drivers with which a program uses a PCI device without an IOMMU and with
# one, and the driver of a card that stays with the kernel.
MODULES = ("uio.ko", "uio_pci_generic.ko", "irqbypass.ko", "vfio.ko", "vfio_iommu_type1.ko",
           "vfio_virqfd.ko", "vfio-pci-core.ko", "vfio-pci.ko", "e1000.ko")
REQUIRED = (IMAGE, *(name for name in MODULES if name != "vfio_virqfd.ko"))  # later part of vfio.ko
# As root, apt becomes a user who may not be allowed to write to the build folder.
AS_CALLER = ("-o", "APT::Sandbox::User=root")


class NoKernel(RuntimeError):
    """The kernel's package cannot be downloaded."""


def kernel_folder() -> pathlib.Path:
    """The folder with the image and the modules. The first call downloads them."""
    folder = ROOT / "build-test/kernel"
    if not all((folder / name).exists() for name in REQUIRED):
        folder.parent.mkdir(exist_ok=True)
        with tempfile.TemporaryDirectory(prefix="kernel-", dir=folder.parent) as name:
            files = pathlib.Path(name) / "files"
            unpack(download(pathlib.Path(name)), files)
            shutil.rmtree(folder, ignore_errors=True)
            files.rename(folder)
    return folder


def download(folder: pathlib.Path) -> pathlib.Path:
    """Downloads the package; a second time with new package lists where the old ones fail."""
    reason = try_download(folder)
    if reason:
        run("apt-get", "update", check=False)
        reason = try_download(folder)
    if reason:
        raise NoKernel(f"cannot download Debian's kernel: {reason}")
    return next(folder.glob("*.deb"))


def try_download(folder: pathlib.Path) -> str:
    """Returns why it failed; nothing where it succeeded."""
    depends = run("apt-cache", "depends", PACKAGE, check=False).stdout
    found = re.search(r"Depends: (linux-image-\S+)", depends)
    if found is None:
        return f"apt does not know the package {PACKAGE}"
    done = run("apt-get", *AS_CALLER, "download", found.group(1), cwd=folder, check=False)
    return "" if done.returncode == 0 else done.stderr.strip() or f"status {done.returncode}"


def unpack(package: pathlib.Path, folder: pathlib.Path) -> None:
    """Takes the image and the modules out of the package, 8 MB of 400."""
    folder.mkdir()
    with subprocess.Popen(["dpkg-deb", "--fsys-tarfile", package],
                          stdout=subprocess.PIPE) as unpacked, \
            tarfile.open(fileobj=unpacked.stdout, mode="r|") as archive:
        for member in archive:
            packed = pathlib.PurePath(member.name).name
            name = IMAGE if packed.startswith(f"{IMAGE}-") else packed.removesuffix(".xz")
            if member.isfile() and name in (IMAGE, *MODULES):
                data = archive.extractfile(member).read()
                (folder / name).write_bytes(lzma.decompress(data) if packed.endswith(".xz")
                                            else data)
    missing = [name for name in REQUIRED if not (folder / name).exists()]
    if missing:
        raise NoKernel(f"{package.name} has no {', '.join(missing)}")
