# SPDX-License-Identifier: BSD-3-Clause
"""Reads a capture with tshark, as a plain user: tshark 4.4 loads no dissector script for root."""
from __future__ import annotations

import os
import pathlib
import subprocess
import tempfile
from collections.abc import Sequence

from testkit.users import as_plain_user

DISSECTOR = pathlib.Path(__file__).resolve().parents[2] / "tools/posthaste.lua"
TRUTH = {"True": "1", "False": "0"}  # as tshark 4.4 and 4.0 print a flag


def read_fields(capture: bytes, fields: Sequence[str], options: Sequence[str] = (),
                dissector: pathlib.Path | None = None) -> list[list[str]]:
    """The values of the fields in each frame. Several values of a field are joined by commas."""
    files = {"capture": capture, **({"script.lua": dissector.read_bytes()} if dissector else {})}
    # That user may not be allowed to read the originals.
    with tempfile.TemporaryDirectory(prefix="tshark-", dir="/tmp") as folder:
        os.chmod(folder, 0o755)
        for name, data in files.items():
            pathlib.Path(folder, name).write_bytes(data)
            pathlib.Path(folder, name).chmod(0o644)
        done = subprocess.run(
            [*as_plain_user(), "tshark", "-n", "-r", "capture", "-T", "fields",
             *(["-X", f"lua_script:{folder}/script.lua"] if dissector else []),
             *(f"-e{field}" for field in fields), *options],
            cwd=folder, env={"PATH": os.environ["PATH"], "HOME": folder, "LANG": "C.UTF-8"},
            capture_output=True, text=True, check=False, timeout=120)
    if done.returncode != 0:
        raise RuntimeError(f"tshark ended with status {done.returncode}: {done.stderr}")
    return [[TRUTH.get(value, value) for value in line.split("\t")]
            for line in done.stdout.splitlines()]
