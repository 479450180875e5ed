# SPDX-License-Identifier: BSD-3-Clause
"""Key files and secret files. Errors name the file and the cause, never its content."""
from __future__ import annotations

import codecs
import contextlib
import os
import re
import stat
import tempfile

from .crypto import ED25519, PrivateKey
from .errors import IdentityError

FILE_BYTES_MAX = 65_536
SECRET = re.compile(rb"[!-~]{32,256}")

FilePath = str | os.PathLike[str]


def read_private(path: FilePath) -> bytes:
    """The text of a file to which other users have no access."""
    try:
        # Without O_NONBLOCK, opening a named pipe would wait for a writer.
        with open(path, "rb",
                  opener=lambda name, flags: os.open(name, flags | os.O_NONBLOCK)) as file:
            status = os.fstat(file.fileno())
            if not stat.S_ISREG(status.st_mode) or status.st_size > FILE_BYTES_MAX:
                raise IdentityError(f"{path}: not a regular file of at most 64 KiB")
            if status.st_mode & stat.S_IRWXO:
                raise IdentityError(f"{path}: other users have access to it; use chmod 600")
            return file.read().removeprefix(codecs.BOM_UTF8)
    except OSError as error:
        raise IdentityError(f"{path}: {error.strerror}") from error


def read_secret(path: FilePath) -> bytes:
    """The first secret of a file."""
    for number, line in enumerate(read_private(path).splitlines(), 1):
        line = line.strip()
        if line and not line.startswith(b"#"):
            if not SECRET.fullmatch(line):
                raise IdentityError(f"{path}: line {number}: a secret has 32 to 256 printable "
                                    "ASCII characters without spaces")
            return line
    raise IdentityError(f"{path}: the file has no secret")


def create_key(path: FilePath) -> None:
    """The file appears complete. If several processes create it at once, the first key stays."""
    try:
        with tempfile.NamedTemporaryFile(dir=os.path.dirname(path) or ".") as file:
            file.write(PrivateKey.generate(ED25519).pem())
            file.flush()
            os.fsync(file.fileno())
            with contextlib.suppress(FileExistsError):
                os.link(file.name, path)
    except OSError as error:
        raise IdentityError(f"{path}: cannot create it: {error.strerror}") from error


def load_key(path: FilePath) -> PrivateKey:
    """The key of a file, which is created if it is missing."""
    if not os.path.lexists(path):
        create_key(path)
    lines = read_private(path).splitlines()  # libcrypto ends a line at LF only
    key = PrivateKey.from_pem(b"\n".join(lines) + b"\n")
    if key is None:
        raise IdentityError(f"{path}: not an Ed25519 private key in PEM format without a password")
    return key
