# SPDX-License-Identifier: BSD-3-Clause
"""The file system of the virtual machine: busybox, the router, its libraries and its drivers."""
from __future__ import annotations

import pathlib
import re
import shutil
from collections.abc import Iterable, Mapping

from lab.namespaces import run

DRIVERS = ("mempool_ring", "net_virtio", "net_e1000", "net_vmxnet3", "net_bond")
# A line of ldd: "libm.so.6 => /lib/libm.so.6 (0x...)", or the path alone for the loader.
LIBRARY = re.compile(r"(\S+) => (/\S+)|^\s+(/\S+) \(", flags=re.M)


def make_initramfs(archive: pathlib.Path, folder: pathlib.Path, *, kernel: pathlib.Path,
                   programs: Iterable[pathlib.Path], ini: pathlib.Path,
                   further: Mapping[str, pathlib.Path] | None = None) -> None:
    """Writes the archive that the kernel unpacks into memory; `folder` must not exist yet.
    `further` has other files by their paths in the machine."""
    binaries = []
    for name, source in (further or {}).items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy2(source, folder / name)
        binaries += [source] if source.read_bytes().startswith(b"\x7fELF") else []
    plugins = driver_folder()
    drivers = [plugins / f"librte_{name}.so" for name in DRIVERS]
    for name in ("bin", "lib/modules", "dev", "proc", "sys", str(plugins.relative_to("/"))):
        (folder / name).mkdir(parents=True)
    (folder / "lib64").symlink_to("lib")  # the programs name their loader there
    for name, library in libraries([*programs, *drivers, *binaries]).items():
        shutil.copy(library, folder / "lib" / name)
    # EAL loads all drivers of this folder. It fails where one of them is loaded from two files.
    for driver in drivers:
        name = driver.readlink().name  # by which other libraries ask for it
        shutil.copy(driver, folder / "lib" / name)
        (folder / driver.relative_to("/")).symlink_to(f"/lib/{name}")
    for program in (*programs, pathlib.Path("/bin/busybox")):
        shutil.copy(program, folder / "bin")
    for module in kernel.glob("*.ko"):
        shutil.copy(module, folder / "lib/modules")
    shutil.copy(pathlib.Path(__file__).with_name("guest_init"), folder / "init")
    shutil.copy(ini, folder / "posthaste.ini")
    names = "\n".join(str(path.relative_to(folder)) for path in sorted(folder.rglob("*")))
    run("cpio", "--create", "--format=newc", "--quiet", f"--directory={folder}", "--file", archive,
        input=names)


def driver_folder() -> pathlib.Path:
    """Where Debian's DPDK looks for drivers."""
    libraries_of_system = run("pkg-config", "--variable=libdir", "libdpdk").stdout.strip()
    return next(pathlib.Path(libraries_of_system).glob("dpdk/pmds-*"))


def libraries(programs: Iterable[pathlib.Path]) -> dict[str, pathlib.Path]:
    """The shared libraries that these files need, by the names they ask for."""
    found = LIBRARY.findall(run("ldd", *programs).stdout)
    return {name or pathlib.Path(alone).name: pathlib.Path(path or alone)
            for name, path, alone in found}
