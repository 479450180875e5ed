# SPDX-License-Identifier: BSD-3-Clause
"""Writes a folder as a disk that boots by UEFI and by BIOS. Needs no loop device and no mount."""
from __future__ import annotations

import pathlib
import secrets
import struct
import uuid

from build_steps import HERE, run

MIB = 1024 * 1024
SECTOR = 512
# The partitions begin here, in MiB: GRUB for BIOS, the EFI system partition, the root file system.
BIOS_START, EFI_START, ROOT_START = 1, 2, 66
DISK_MIB = 2048
PARTITIONS = f"""label: gpt
start={BIOS_START}MiB, size={EFI_START - BIOS_START}MiB, type="BIOS boot"
start={EFI_START}MiB, size={ROOT_START - EFI_START}MiB, type="EFI System"
start={ROOT_START}MiB, size={DISK_MIB - ROOT_START - 1}MiB, type="Linux root (x86-64)"
"""
GRUB_MODULES = ("part_gpt", "fat", "ext2", "normal", "linux", "search", "serial", "test",
                "configfile")
# GRUB's first sector has the number of its second one, and that has the number of the third.
BOOT_CODE_BYTES, SECOND_SECTOR_FIELD, THIRD_SECTOR_FIELD = 440, 0x5c, 0x1f4


def make_grub(file: pathlib.Path, platform: str, *modules: str) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    run("grub-mkimage", "--format", platform, "--prefix", "(,gpt2)/grub", "--output", file,
        *GRUB_MODULES, *modules)


def write_at(disk: pathlib.Path, offset: int, data: bytearray | bytes) -> None:
    with open(disk, "r+b") as stream:
        stream.seek(offset)
        stream.write(data)


def write_bios_loader(disk: pathlib.Path) -> None:
    file = disk.with_name("core.img")
    make_grub(file, "i386-pc", "biosdisk")
    boot = bytearray(pathlib.Path("/usr/lib/grub/i386-pc/boot.img").read_bytes())
    core = bytearray(file.read_bytes())
    struct.pack_into("<Q", boot, SECOND_SECTOR_FIELD, BIOS_START * MIB // SECTOR)
    struct.pack_into("<Q", core, THIRD_SECTOR_FIELD, BIOS_START * MIB // SECTOR + 1)
    write_at(disk, 0, boot[:BOOT_CODE_BYTES])
    write_at(disk, BIOS_START * MIB, core)


def write_disk(disk: pathlib.Path, root: pathlib.Path, efi: pathlib.Path) -> None:
    """`root` and `efi` have the files of the two file systems; those for booting are added."""
    root_id, efi_id = str(uuid.uuid4()), secrets.token_hex(4).upper()
    (root / "boot/efi").mkdir(exist_ok=True)
    (root / "etc/fstab").write_text(
        f"UUID={root_id} / ext4 noatime,errors=remount-ro,x-systemd.growfs 0 1\n"
        f"UUID={efi_id[:4]}-{efi_id[4:]} /boot/efi vfat umask=077,nofail 0 0\n")
    (efi / "grub").mkdir(exist_ok=True)
    (efi / "grub/grub.cfg").write_text((HERE / "grub.cfg").read_text().replace("ROOT_ID", root_id))
    make_grub(efi / "EFI/BOOT/BOOTX64.EFI", "x86_64-efi", "efi_gop")

    with open(disk, "wb") as stream:
        stream.truncate(DISK_MIB * MIB)
    run("sfdisk", "--no-reread", "--no-tell-kernel", disk, input=PARTITIONS)
    write_bios_loader(disk)
    run("mkfs.vfat", "-F", 32, "-s", 1, "-n", "POSTHASTE", "-i", efi_id,
        "--offset", EFI_START * MIB // SECTOR, disk, (ROOT_START - EFI_START) * 1024)
    run("mcopy", "-s", "-i", f"{disk}@@{EFI_START}M", *efi.iterdir(), "::")
    run("mkfs.ext4", "-F", "-U", root_id, "-L", "posthaste", "-d", root,
        "-E", f"offset={ROOT_START * MIB},nodiscard", disk, f"{DISK_MIB - ROOT_START - 1}M")
