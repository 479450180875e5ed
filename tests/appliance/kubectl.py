# SPDX-License-Identifier: BSD-3-Clause
"""Stands in for kubectl and its cluster, with the commands that the manual uses.

Podman runs the pods. It knows no StatefulSet and no Service, so the pods of sets and deployments
are made from their templates here, and aliases in Podman's name server stand for the services.
No NetworkPolicy is enforced.
"""
from __future__ import annotations

import copy
import os
import pathlib
import subprocess
import sys
import tempfile
from typing import Any

import yaml

PROBES = ("startupProbe", "livenessProbe", "readinessProbe")
STATE = pathlib.Path.home() / "kubernetes"
Object = dict[str, Any]


def podman(*arguments: str, text: str = "") -> str:
    return subprocess.check_output(["podman", *arguments], input=text, text=True)


def save(one: Object) -> None:
    STATE.mkdir(exist_ok=True)
    (STATE / f"{one['kind']}.{one['metadata']['name']}").write_text(yaml.safe_dump(one))


def saved(kind: str, name: str = "*") -> list[Object]:
    return [yaml.safe_load(file.read_text()) for file in STATE.glob(f"{kind}.{name}")]


def pods_of_sets(name: str = "*") -> list[Object]:
    pods = []
    for one in saved("StatefulSet", name) + saved("Deployment", name):
        for number in range(one["spec"]["replicas"]):
            pod = {"apiVersion": "v1", "kind": "Pod", **copy.deepcopy(one["spec"]["template"])}
            pod["metadata"]["name"] = f"{one['metadata']['name']}-{number}"
            pods.append(pod)
    return pods


def container_of(pod: Object) -> str:
    return f"{pod['metadata']['name']}-{pod['spec']['containers'][0]['name']}"


def write_volume(volume: Object, group: int) -> str:
    """The folder as a kubelet writes it. Podman 4.3 ignores fsGroup and the modes, and has one
    volume of a name for all pods."""
    folder = pathlib.Path(tempfile.mkdtemp(dir=STATE))
    folder.chmod(0o777)
    if "emptyDir" in volume:
        return str(folder)
    source = volume.get("secret") or volume["configMap"]
    found = (saved("Secret", source["secretName"]) if "secret" in volume
             else saved("ConfigMap", source["name"]))
    assert found or source.get("optional"), f"nothing to mount for {volume}"
    texts = found[0]["data"] if found else {}
    (folder / "..data").mkdir()
    for item in source.get("items", [{"key": key, "path": key} for key in texts]):
        file = folder / "..data" / item["path"]
        file.write_text(texts[item["key"]])
        file.chmod(source.get("defaultMode", 0o644))
        os.chown(file, 0, group)
        (folder / item["path"]).symlink_to(file.relative_to(folder))
    return str(folder)


def start(pod: Object) -> None:
    spec = pod["spec"]
    # Podman would publish every port on the host, and probe with a curl in the container.
    for key in ("ports", *PROBES):
        spec["containers"][0].pop(key, None)
    group = spec["securityContext"].get("fsGroup", 0)
    spec["volumes"] = [{"name": volume["name"], "hostPath": {"path": write_volume(volume, group)}}
                       for volume in spec["volumes"]]
    aliases = ",".join(f"alias={service['metadata']['name']}" for service in saved("Service")
                       if service["spec"]["selector"].items() <= pod["metadata"]["labels"].items())
    podman("kube", "play", f"--network=pods:{aliases}".rstrip(":"), "-", text=yaml.safe_dump(pod))


def start_missing_pods() -> None:
    if "pods" not in podman("network", "ls", "--quiet").split():
        podman("network", "create", "pods")
    running = podman("pod", "ps", "--format={{.Name}}").split()
    for pod in (*pods_of_sets(), *saved("Pod")):
        if pod["metadata"]["name"] not in running:
            start(pod)


def await_ready(pod: Object) -> None:
    container, = pod["spec"]["containers"]
    asked = container["readinessProbe"]["httpGet"]
    port, = (one["containerPort"] for one in container["ports"] if one["name"] == asked["port"])
    podman("exec", container_of(pod), "timeout", "90", "sh", "-c",
           f"until wget -q -O - http://127.0.0.1:{port}{asked['path']} 2>/dev/null; do :; done")


def main(arguments: list[str]) -> None:
    match arguments:
        case ["create", "secret", "generic", name, option] if option.startswith("--from-file="):
            _, key, file = option.split("=")
            save({"kind": "Secret", "metadata": {"name": name},
                  "data": {key: pathlib.Path(file).read_text()}})
        case ["create", "secret", "tls", name, cert, key]:
            files = {"tls.crt": cert.removeprefix("--cert="), "tls.key": key.removeprefix("--key=")}
            save({"kind": "Secret", "metadata": {"name": name},
                  "data": {item: pathlib.Path(file).read_text() for item, file in files.items()}})
        case ["apply", "--filename", file]:
            for one in yaml.safe_load_all(pathlib.Path(file).read_text()):
                save(one)
            start_missing_pods()
        case ["delete", "pod", name]:
            podman("pod", "rm", "--force", name)
            start_missing_pods()
        case ["rollout", "restart" | "status" as verb, name]:
            pods = pods_of_sets(name.partition("/")[2])
            assert pods, f"there is no {name}"
            for pod in reversed(pods):
                if verb == "restart":
                    main(["delete", "pod", pod["metadata"]["name"]])
                await_ready(pod)
        case ["exec", name, "--", *command]:
            pod, = (one for one in pods_of_sets() + saved("Pod") if one["metadata"]["name"] == name)
            os.execvp("podman", ["podman", "exec", container_of(pod), *command])
        case _:
            sys.exit(f"the stand-in for kubectl does not know: {' '.join(arguments)}")


if __name__ == "__main__":
    main(sys.argv[1:])
