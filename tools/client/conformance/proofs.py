# SPDX-License-Identifier: BSD-3-Clause
"""Checks signatures, tokens and tags by routing/identity-protocol.md, with the command openssl."""
from __future__ import annotations

import hashlib
import hmac
import pathlib
import subprocess
import tempfile

from frames import Frame, read_tlvs

# What precedes the 32 bytes of a key in DER (RFC 8410).
ED25519_PUBLIC = bytes.fromhex("302a300506032b6570032100")
X25519_PUBLIC = bytes.fromhex("302a300506032b656e032100")
X25519_PRIVATE = bytes.fromhex("302e020100300506032b656e04220420")
# The router's X25519 key is Alice's of RFC 7748.
ROUTER_PRIVATE = bytes.fromhex("77076d0a7318a57d3c16c17251b26645df4c2f87ebc0992ab177fba51db92c2a")
ROUTER_PUBLIC = bytes.fromhex("8520f0098930a754748b7ddcb43ef75a0dbf3a0d26381af4eba4a98eaa9b4e6a")


def openssl(command: str, **files: bytes) -> bytes:
    """The output of a command that reads these files."""
    with tempfile.TemporaryDirectory() as folder:
        for name, content in files.items():
            pathlib.Path(folder, name).write_bytes(content)
        done = subprocess.run(["openssl", *command.split()], cwd=folder, capture_output=True,
                              check=False)
    assert done.returncode == 0, (done.stdout + done.stderr).decode(errors="replace")
    return done.stdout


def key_id(public: bytes) -> bytes:
    digest = hashlib.sha256(public).digest()
    marked = digest[6] & 0x0f | 0x80, digest[7], digest[8] & 0x3f | 0x80
    return b"\x50\x48" + digest[2:6] + bytes(marked) + digest[9:16]


def check_proofs(request: Frame, secret: bytes = b"") -> None:
    """The signature of a request, and its token if there is a secret."""
    tlvs = [*read_tlvs(request.data)]
    proofs = [46, 47] if secret else [47]
    assert [kind for kind, _ in tlvs[-len(proofs):]] == proofs, "the proofs must be the last TLVs"
    length = sum(2 + len(value) for _, value in tlvs[:-len(proofs)])
    covered = b"posthaste request" + bytes((request.type,)) + request.datagram[32:64] + \
        request.data[:length]
    openssl("pkeyutl -verify -rawin -pubin -keyform DER -inkey key -in data -sigfile signature",
            key=ED25519_PUBLIC + dict(tlvs)[43], data=covered, signature=dict(tlvs)[47])
    if secret:
        assert dict(tlvs)[46] == hmac.digest(secret, b"posthaste secret id", "sha256")[:8] + \
            hmac.digest(secret, covered, "sha256")[:16], "the token is wrong"


def session_key(register: Frame) -> bytes:
    tlvs = dict(read_tlvs(register.data))
    if 45 not in tlvs:
        return tlvs[44][-16:]
    shared = openssl("pkeyutl -derive -keyform DER -inkey own -peerform DER -peerkey other",
                     own=X25519_PRIVATE + ROUTER_PRIVATE, other=X25519_PUBLIC + tlvs[45])
    return hmac.digest(shared, b"posthaste session" + register.source, "sha256")[:16]


def check_tag(frame: Frame, register: Frame) -> None:
    """The tag of a frame, with the session key of this register."""
    key = session_key(register).hex()
    tag = openssl(f"mac -binary -macopt size:8 -macopt hexkey:{key} -in data SIPHASH",
                  data=frame.datagram[:66] + bytes(8) + frame.datagram[74:])
    assert frame.tlvs[:1] == ((4, tag),), "the tag is missing or wrong"
