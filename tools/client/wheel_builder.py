# SPDX-License-Identifier: BSD-3-Clause
"""Makes the wheel for pip (PEP 517, PEP 427), with Python's own library alone: pip then needs no
package registry. Run it to make a wheel by hand: python3 wheel_builder.py FOLDER"""
from __future__ import annotations

import base64
import hashlib
import pathlib
import sys
import tomllib
import zipfile
from typing import Any

HERE = pathlib.Path(__file__).resolve().parent
MODULES = ("posthaste_client.py",)  # the interface without a package
TIME = (2026, 1, 1, 0, 0, 0)  # so that equal sources make equal wheels


def build_wheel(folder: str, config_settings: Any = None, metadata_directory: Any = None) -> str:
    """Writes the wheel into a folder, and returns its name."""
    project = tomllib.loads((HERE / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    stem = f"{project['name']}-{project['version']}"
    scripts = "".join(f"{name} = {target}\n" for name, target in project["scripts"].items())
    metadata = (f"Metadata-Version: 2.1\nName: {project['name']}\nVersion: {project['version']}\n"
                f"Summary: {project['description']}\nLicense: {project['license']['text']}\n"
                f"Requires-Python: {project['requires-python']}\n")
    files = {path.relative_to(HERE).as_posix(): path.read_bytes()
             for path in (*sorted((HERE / "posthaste").glob("*.py")),
                          *(HERE / name for name in MODULES))}
    files[f"{stem}.dist-info/METADATA"] = metadata.encode()
    files[f"{stem}.dist-info/WHEEL"] = (b"Wheel-Version: 1.0\nGenerator: posthaste\n"
                                        b"Root-Is-Purelib: true\nTag: py3-none-any\n")
    files[f"{stem}.dist-info/entry_points.txt"] = f"[console_scripts]\n{scripts}".encode()
    record = f"{stem}.dist-info/RECORD"
    files[record] = "".join(f"{name},sha256={digest(data)},{len(data)}\n"
                            for name, data in files.items()).encode() + f"{record},,\n".encode()
    wheel = f"{stem}-py3-none-any.whl"
    with zipfile.ZipFile(pathlib.Path(folder) / wheel, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, data in files.items():
            archive.writestr(zipfile.ZipInfo(name, TIME), data)
    return wheel


def digest(data: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()


if __name__ == "__main__":
    print(build_wheel(sys.argv[1]))
