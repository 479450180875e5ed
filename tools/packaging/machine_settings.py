# SPDX-License-Identifier: BSD-3-Clause
"""Applies machine.ini when the image boots: host name, password and management interface."""
from __future__ import annotations

import codecs
import configparser
import ipaddress
import pathlib
import re
import socket
import subprocess
import sys
from collections.abc import Callable

from service_steps import PCI, Refused, cards_of, pci_address, read_settings

ROUTER_FILE = pathlib.Path("/etc/posthaste/posthaste.ini")
NETWORK_FILE = pathlib.Path("/etc/systemd/network/10-management.network")
ETHERNET_CLASS = "0x0200"
HOST = r"[A-Za-z0-9]([A-Za-z0-9.-]{0,62}[A-Za-z0-9])?"
MAC = r"[0-9A-Fa-f]{2}([:-][0-9A-Fa-f]{2}){5}"


def words(value: str) -> list[str]:
    return value.replace(",", " ").split()


def are_addresses(value: str) -> bool:
    return all(ipaddress.ip_address(word) for word in words(value))


def are_prefixes(value: str) -> bool:
    return all(re.search(r"/\d+$", word) and ipaddress.ip_interface(word) for word in words(value))


# Each key with the allowed values in words, and a test that is false or raises for others.
KEYS: dict[str, dict[str, tuple[str, Callable[[str], object]]]] = {
    "machine": {
        "hostname": ("up to 64 letters, digits, '.' and '-'", re.compile(HOST).fullmatch),
        "password_hash": ("the output of openssl passwd -6",
                          re.compile(r"(\$[\w./=]+){3,}").fullmatch)},
    "management": {
        "interface": ("a name, a MAC address or a PCI address",
                      lambda value: pci_address(value) or re.fullmatch(MAC + r"|[\w.-]+", value)),
        "address": ("dhcp, or addresses as in 192.0.2.1/24",
                    lambda value: value.lower() == "dhcp" or are_prefixes(value)),
        "gateway": ("IP addresses", are_addresses),
        "dns": ("IP addresses", are_addresses),
        "ntp": ("IP addresses or host names", re.compile(r"[A-Za-z0-9.:, -]+").fullmatch)}}


def check_value(section: str, key: str, value: str) -> None:
    if key not in KEYS[section]:
        raise Refused(f"[{section}] {key}: unknown key; allowed: {', '.join(KEYS[section])}")
    allowed, test = KEYS[section][key]
    try:
        is_valid = words(value) and test(value)
    except ValueError:
        is_valid = False
    if not is_valid:
        shown = key if key == "password_hash" else f"{key} = {value}"
        raise Refused(f"[{section}] {shown}: allowed: {allowed}")


def read_machine(path: pathlib.Path) -> dict[str, str]:
    """The values by their keys. The file may come from an editor of Windows."""
    data = path.read_bytes()
    is_wide = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    lines = data.decode("utf-16" if is_wide else "utf-8-sig", errors="replace").splitlines()
    parser = configparser.ConfigParser(interpolation=None, inline_comment_prefixes=("#", ";"),
                                       default_section="")
    try:
        parser.read_file(map(str.strip, lines), path.name)
    except configparser.Error as error:
        raise Refused(" ".join(str(error).split())) from error
    values = {}
    for header in parser.sections():
        section = header.strip().lower()
        if section not in KEYS:
            raise Refused(f"[{header}]: unknown section; allowed: {', '.join(KEYS)}")
        for key, value in parser.items(header):
            values[key] = value.strip("\"'")
            check_value(section, key, values[key])
    return values


def default_interface() -> str | None:
    """The first card that is no port of the router."""
    cards = sorted(card.name for card in PCI.glob("devices/*")
                   if (card / "class").read_text().startswith(ETHERNET_CLASS))
    if not cards:
        return "eth0"  # as in Hyper-V, whose cards are not on a PCI bus
    ports = cards_of(read_settings(ROUTER_FILE)) if ROUTER_FILE.exists() else []
    return next((card for card in cards if card not in ports), None)


def network_text(interface: str, values: dict[str, str]) -> str:
    """The file for systemd-networkd."""
    if card := pci_address(interface):
        match = f"Path=pci-{card}"
    else:
        match = f"{'MACAddress' if re.fullmatch(MAC, interface) else 'Name'}={interface}"
    lines = ["# Written at each boot from /boot/efi/machine.ini.", "[Match]", match, "[Network]"]
    address = values.get("address", "dhcp")
    if address.lower() == "dhcp":
        lines.append("DHCP=yes")
    else:
        # A router of a cluster needs its address to start, also while the cable is out.
        lines += ["ConfigureWithoutCarrier=yes", *(f"Address={word}" for word in words(address))]
    for name in ("Gateway", "DNS", "NTP"):
        lines += [f"{name}={word}" for word in words(values.get(name.lower(), ""))]
    return "\n".join([*lines, "[DHCPv4]", "ClientIdentifier=mac", ""])


def apply(values: dict[str, str]) -> None:
    if "hostname" in values:
        pathlib.Path("/etc/hostname").write_text(values["hostname"] + "\n")
        socket.sethostname(values["hostname"])
    if "password_hash" in values:
        subprocess.run(["chpasswd", "--encrypted"], input=f"root:{values['password_hash']}\n",
                       text=True, check=True)
    if interface := values.get("interface") or default_interface():
        NETWORK_FILE.write_text(network_text(interface, values))
    else:
        NETWORK_FILE.unlink(missing_ok=True)
        print("no management interface: all NICs are ports of the router")


def main(path: pathlib.Path) -> int:
    try:
        apply(read_machine(path))
    except (Refused, OSError) as error:
        print(f"{path}: {error}; the previous settings remain in use", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1])))
