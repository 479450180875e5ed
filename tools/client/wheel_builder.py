# SPDX-License-Identifier: BSD-3-Clause
"""Makes the wheel for pip (PEP 517, PEP 660, PEP 427), with Python's own library alone: pip then
needs no package registry. Run it to make a wheel by hand: python3 wheel_builder.py FOLDER"""
from __future__ import annotations

import base64
import hashlib
import os
import pathlib
import re
import runpy
import sys
import zipfile
from typing import Any

HERE = pathlib.Path(__file__).resolve().parent
SOURCES = ("posthaste/*.py", "posthaste/py.typed", "posthaste_client.py")
VERSION_FILE = "posthaste/version.py"
VERSION: str = runpy.run_path(str(HERE / VERSION_FILE))["VERSION"]
TIME = (2026, 1, 1, 0, 0, 0)  # so that equal sources make equal wheels


def read_table(name: str) -> dict[str, str]:
    """The strings of a table in pyproject.toml, each as KEY = "TEXT" or KEY = { text = "TEXT" } on
    one line. Python 3.10 has no reader for TOML."""
    text = (HERE / "pyproject.toml").read_text(encoding="utf-8")
    table = text.partition(f"\n[{name}]\n")[2].partition("\n[")[0]
    return dict(re.findall(r'^([\w-]+) = (?:\{ text = )?"([^"]*)"', table, flags=re.M))


def build_wheel(folder: str, config_settings: Any = None, metadata_directory: Any = None) -> str:
    """Writes the wheel into a folder, and returns its name."""
    files = {path.relative_to(HERE).as_posix(): path.read_bytes()
             for pattern in SOURCES for path in sorted(HERE.glob(pattern))}
    files[VERSION_FILE] = f'VERSION = "{VERSION}"\n'.encode()
    return write_wheel(folder, files)


def build_editable(folder: str, config_settings: Any = None, metadata_directory: Any = None) -> str:
    """The same for `pip install -e`: this wheel only puts the sources on Python's path."""
    return write_wheel(folder, {"posthaste.pth": os.fsencode(HERE) + b"\n"})


def write_wheel(folder: str, files: dict[str, bytes]) -> str:
    project = read_table("project")
    stem = f"{project['name']}-{VERSION}"
    scripts = "".join(f"{name} = {to}\n" for name, to in read_table("project.scripts").items())
    metadata = (f"Metadata-Version: 2.1\nName: {project['name']}\nVersion: {VERSION}\n"
                f"Summary: {project['description']}\nLicense: {project['license']}\n"
                f"Classifier: Typing :: Typed\nRequires-Python: {project['requires-python']}\n")
    files[f"{stem}.dist-info/LICENSE"] = (HERE / "LICENSE").read_bytes()
    files[f"{stem}.dist-info/METADATA"] = metadata.encode()
    files[f"{stem}.dist-info/WHEEL"] = (b"Wheel-Version: 1.0\nGenerator: posthaste\n"
                                        b"Root-Is-Purelib: true\nTag: py3-none-any\n")
    files[f"{stem}.dist-info/entry_points.txt"] = f"[console_scripts]\n{scripts}".encode()
    record = f"{stem}.dist-info/RECORD"
    files[record] = "".join(f"{name},sha256={digest(data)},{len(data)}\n"
                            for name, data in files.items()).encode() + f"{record},,\n".encode()
    wheel = f"{stem}-py3-none-any.whl"
    os.makedirs(folder, exist_ok=True)
    with zipfile.ZipFile(pathlib.Path(folder) / wheel, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, data in files.items():
            archive.writestr(zipfile.ZipInfo(name, TIME), data)
    return wheel


def digest(data: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()


if __name__ == "__main__":
    print(build_wheel(sys.argv[1]))
