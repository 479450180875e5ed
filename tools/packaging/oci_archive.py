# SPDX-License-Identifier: BSD-3-Clause
"""Writes a folder as a container image of one layer: a tar file with an OCI image layout.

The file also has the manifest.json that `docker save` writes, since Docker before 25 loads nothing
else. Both describe the same blobs. The same folder and time give the same bytes.
"""
from __future__ import annotations

import gzip
import hashlib
import io
import json
import pathlib
import tarfile
import time
from collections.abc import Mapping
from typing import Any

MEDIA = "application/vnd.oci.image"


def digest_of(data: bytes) -> str:
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


def blob_path(data: bytes) -> str:
    return f"blobs/{digest_of(data).replace(':', '/')}"


def descriptor(kind: str, data: bytes) -> dict[str, Any]:
    return {"mediaType": f"{MEDIA}.{kind}", "digest": digest_of(data), "size": len(data)}


def as_json(value: object) -> bytes:
    return json.dumps(value, sort_keys=True).encode()


def layer_of(root: pathlib.Path, changed: int) -> bytes:
    def without_machine(member: tarfile.TarInfo) -> tarfile.TarInfo:
        member.mtime = changed
        member.uname = member.gname = ""
        return member

    written = io.BytesIO()
    with tarfile.open(fileobj=written, mode="w") as layer:
        for path in sorted(root.iterdir()):
            layer.add(path, path.name, filter=without_machine)
    return written.getvalue()


def write_image(output: pathlib.Path, root: pathlib.Path, name: str, settings: Mapping[str, Any],
                changed: int) -> None:
    """`name` is REPOSITORY:TAG. `settings` say how to run it: the member `config` of the format."""
    layer = layer_of(root, changed)
    packed = gzip.compress(layer, compresslevel=6, mtime=0)
    created = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(changed))
    platform = {"architecture": "amd64", "os": "linux"}
    config = as_json({**platform, "created": created, "config": settings,
                      "rootfs": {"type": "layers", "diff_ids": [digest_of(layer)]},
                      "history": [{"created": created, "created_by": "tools/container"}]})
    manifest = as_json({"schemaVersion": 2, "mediaType": f"{MEDIA}.manifest.v1+json",
                        "config": descriptor("config.v1+json", config),
                        "layers": [descriptor("layer.v1.tar+gzip", packed)]})
    names = {"org.opencontainers.image.ref.name": name, "io.containerd.image.name": name}
    files = {
        "oci-layout": as_json({"imageLayoutVersion": "1.0.0"}),
        "index.json": as_json({"schemaVersion": 2, "mediaType": f"{MEDIA}.index.v1+json",
                               "manifests": [{**descriptor("manifest.v1+json", manifest),
                                              "platform": platform, "annotations": names}]}),
        "manifest.json": as_json([{"Config": blob_path(config), "RepoTags": [name],
                                   "Layers": [blob_path(packed)]}]),
        **{blob_path(blob): blob for blob in (manifest, config, packed)}}
    with tarfile.open(output, "w") as archive:
        for path in ("blobs", "blobs/sha256", *files):
            member = tarfile.TarInfo(path)
            member.mtime = changed
            if path in files:
                member.size = len(files[path])
            else:
                member.type, member.mode = tarfile.DIRTYPE, 0o755
            archive.addfile(member, io.BytesIO(files.get(path, b"")))
