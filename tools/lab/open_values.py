# SPDX-License-Identifier: BSD-3-Clause
"""The values that open a router to anyone, for experiments whose subject is not access."""
import functools
import ipaddress
import pathlib
from collections.abc import Iterable, Mapping
from typing import Any

from lab.namespaces import run

Section = tuple[str, dict[str, Any]]
# The last release has these values for a key that is not set, and rejects the words.
NEW_WORDS = {"keyring": "off", "accept_from": "@anyone"}


def is_loopback(addresses: Any) -> bool:
    """For the value of a key: one address, a list, or addresses with commas between them."""
    items = addresses if isinstance(addresses, (list, tuple)) else str(addresses).split(",")
    try:
        return all(ipaddress.ip_interface(str(item).strip()).ip.is_loopback for item in items)
    except ValueError:
        return False


def has_tenants(sections: Iterable[Section]) -> bool:
    return any(header.startswith("tenant ") for header, _ in sections)


def open_values_of(kind: str, keys: Mapping[str, Any], tenants: bool) -> dict[str, str]:
    """The keys of one section whose defaults would be closed."""
    if kind == "port" and keys.get("role", "edge") == "edge":
        if keys.get("identity", "open") != "open":
            return {"source_check": "strict"}
        if tenants or keys.get("device") != "socket" or not is_loopback(keys.get("addresses")):
            return {"identity": "open"}
    if kind == "tenant":
        return {"accept_from": "@anyone"} | ({"exclusive": "no"} if "capabilities" in keys else {})
    if kind == "cluster" and "address" in keys and not is_loopback(keys["address"]):
        return {"keyring": "off"}
    return {}


@functools.cache
def knows_new_words(binary: pathlib.Path) -> bool:
    return "@anyone" in run(binary, "--print-defaults").stdout


def with_open_values(sections: Iterable[Section],
                     binary: pathlib.Path | None = None) -> list[Section]:
    """Adds each of these keys that a section does not set:

        edge port   identity = open, or source_check = strict beside another identity
        tenant      accept_from = @anyone, and exclusive = no beside capabilities
        cluster     keyring = off

    A cluster on loopback gets nothing, and neither does a socket port on loopback in a file
    without tenants. If `binary` is a router of the last release, NEW_WORDS are left out."""
    given = list(sections)
    tenants = has_tenants(given)
    made = []
    for header, keys in given:
        added = open_values_of(header.partition(" ")[0], keys, tenants)
        keys = keys | {key: value for key, value in added.items() if key not in keys}
        for key, word in NEW_WORDS.items():
            if keys.get(key) == word and binary and not knows_new_words(binary):
                del keys[key]
        made.append((header, keys))
    return made
