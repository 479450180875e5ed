# SPDX-License-Identifier: BSD-3-Clause
"""The container image under Podman: by itself, with the Compose file, and as Kubernetes pods."""
from __future__ import annotations

import base64
import copy
import http.client
import json
import os
import pathlib
import shutil
import tarfile
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest
import yaml

from debian_system import machine_mirrors
from lab.laboratory import ROOT, Laboratory, client
from lab.namespaces import run, wait_until
from make_container import NAME, USER_ID
from podman import Podman

EXAMPLES = ROOT / "configs/containers"
CONFINED = ("--read-only", "--read-only-tmpfs=false", "--cap-drop=all",
            "--security-opt=no-new-privileges")
PROBES = ("startupProbe", "livenessProbe", "readinessProbe")
Measured = Callable[[str, float], None]


@pytest.fixture(name="image", scope="module")
def image_file(request: pytest.FixtureRequest, lab: Laboratory) -> pathlib.Path:
    if made := os.environ.get("POSTHASTE_CONTAINER"):
        return pathlib.Path(made).resolve()
    image = lab.folder / "posthaste.tar"
    run(ROOT / "tools/container", "--packages", request.getfixturevalue("packages"),
        "--output", image)
    return image


@pytest.fixture(name="engine", scope="module")
def podman_with_image(lab: Laboratory, image: pathlib.Path) -> Podman:
    podman = Podman(lab)
    assert NAME in podman("load", "--input", image)
    return podman


@pytest.fixture(name="podman")
def podman_without_containers(engine: Podman) -> Iterator[Podman]:
    yield engine
    for container in engine("ps", "--all", "--format={{.Names}}").split():
        print(f"--- log of {container}\n{engine.log(container)}")
    engine.clear()


def succeeds(podman: Podman, *arguments: object) -> bool:
    return podman.beside("podman", *arguments, check=False).returncode == 0


def await_success(podman: Podman, *arguments: object) -> None:
    wait_until(lambda: succeeds(podman, *arguments), 60.0, f"podman {arguments}", pause=0.5)


def serve(podman: Podman, container: str) -> None:
    podman("exec", "--detach", container, "posthaste-agent", "--timeout=60", "serve", "text/upper",
           "--", "tr", "a-z", "A-Z")


def await_answer(podman: Podman, container: str) -> None:
    wait_until(lambda: podman("exec", container, "posthaste-agent", "request", "text/upper",
                              "hello", check=False) == "HELLO",
               60.0, f"an answer in {container}", pause=0.5)


def await_cluster(podman: Podman, containers: list[str]) -> None:
    for container in containers:
        podman("exec", container, "posthastectl", "cluster", "check", f"--expect={len(containers)}",
               "--wait=90")


def assert_confined(podman: Podman, container: str) -> None:
    status = podman("exec", container, "cat", "/proc/1/status")
    for line in ("Name:\tposthaste", f"Uid:\t{USER_ID}\t{USER_ID}", f"CapBnd:\t{0:016}",
                 "NoNewPrivs:\t1", "HugetlbPages:\t       0 kB"):
        assert line in status
    assert " / overlay ro," in podman("exec", container, "cat", "/proc/1/mounts")


def new_key() -> str:
    return base64.b64encode(os.urandom(32)).decode()


def test_the_image_is_small_and_has_nothing_of_this_machine(image: pathlib.Path) -> None:
    assert image.stat().st_size < 50_000_000
    mirror = machine_mirrors()[0].split()[1].encode()
    with tarfile.open(image) as archive:
        layer, = json.load(archive.extractfile("manifest.json"))[0]["Layers"]
        with tarfile.open(fileobj=archive.extractfile(layer), mode="r|gz") as files:
            for member in files:
                assert not member.mode & 0o6000, member.name
                assert member.name not in ("etc/hostname", "etc/resolv.conf", "etc/shadow")
                if member.isfile() and member.name.startswith(("etc/", "var/")):
                    assert mirror not in files.extractfile(member).read(), member.name


@pytest.mark.parametrize("user", [USER_ID, 1_000_123])
def test_the_image_serves_agents_without_privileges(podman: Podman, user: int) -> None:
    podman("run", "--detach", "--name=alone", "--publish=127.0.0.1:4747:4747/udp", *CONFINED,
           *([f"--user={user}"] if user != USER_ID else []), NAME)
    await_success(podman, "exec", "alone", "posthastectl", "show", "ports")
    if user == USER_ID:
        assert_confined(podman, "alone")
    serve(podman, "alone")
    await_answer(podman, "alone")
    outside = podman.beside("/usr/bin/python3", "-B", "-m", "posthaste", "--timeout=30", "request",
                            "text/upper", "outside", cwd=pathlib.Path(client.__file__).parent)
    assert outside.stdout == "OUTSIDE"
    assert "open to all" in podman.log("alone")


def test_the_image_links_a_command_without_privileges(podman: Podman) -> None:
    podman("run", "--detach", "--name=alone", *CONFINED, NAME)
    await_success(podman, "exec", "alone", "posthastectl", "show", "ports")
    podman("run", "--detach", "--name=link", "--network=container:alone", *CONFINED,
           "--entrypoint=posthaste-link", NAME,
           "expose", "text/upper", "--allow-anyone", "--", "tr", "a-z", "A-Z")
    assert podman("exec", "--interactive", "alone", "posthaste-link", "connect", "text/upper",
                  "--timeout=60", input="hello") == "HELLO"
    podman("stop", "--time=60", "link")
    assert podman.inspect("link")["State"]["ExitCode"] == 0
    podman("rm", "link")  # before the container whose network it has


def test_the_health_check_follows_the_router_and_sigterm_ends_it(
        podman: Podman, image: pathlib.Path, measured: Measured) -> None:
    # Podman takes the health check only if it reads the file as Docker does.
    as_docker = podman("pull", "--quiet", f"docker-archive:{image}")
    podman("run", "--detach", "--name=alone", *CONFINED, as_docker)
    await_success(podman, "healthcheck", "run", "alone")
    podman("kill", "--signal=STOP", "alone")
    assert not succeeds(podman, "healthcheck", "run", "alone")
    podman("kill", "--signal=CONT", "alone")
    await_success(podman, "healthcheck", "run", "alone")
    began = time.monotonic()
    podman("stop", "--time=60", "alone")
    measured("podman stop", time.monotonic() - began)
    assert podman.inspect("alone")["State"]["ExitCode"] == 0


def test_three_routers_of_the_compose_file(podman: Podman, measured: Measured) -> None:
    folder = shutil.copytree(EXAMPLES, podman.folder / "site",
                             ignore=shutil.ignore_patterns("secrets"))
    (folder / "secrets").mkdir(0o700)
    (folder / "secrets/keyring").write_text(new_key())
    (folder / "secrets/keyring").chmod(0o644)
    podman.beside("podman-compose", "up", "--detach", cwd=folder)
    routers = [f"site_router{number}_1" for number in (1, 2, 3)]
    await_cluster(podman, routers)
    assert_confined(podman, routers[0])
    assert succeeds(podman, "healthcheck", "run", routers[0])
    serve(podman, routers[2])
    await_answer(podman, routers[0])
    for ending in ("stop", "kill"):
        before = podman.address(routers[0])
        podman(ending, routers[0])
        podman("wait", routers[0])
        began = time.monotonic()
        podman("start", routers[0])
        await_answer(podman, routers[0])
        measured(f"podman {ending}, then start at another address, to an answer",
                 time.monotonic() - began)
        assert podman.address(routers[0]) != before
        await_cluster(podman, routers)
    for router in routers:
        assert "[cluster] node" not in podman.log(router), "it is no conflict of names"


def probe(podman: Podman, router: str, container: dict[str, Any], kind: str) -> int:
    """The status that a kubelet would get."""
    asked = container[kind]["httpGet"]
    port, = (one["containerPort"] for one in container["ports"] if one["name"] == asked["port"])
    address = podman.address(router)
    with podman.space.entered():
        connection = http.client.HTTPConnection(address, port, timeout=30)
        connection.request("GET", asked["path"])
    return connection.getresponse().status


def pod_of(template: dict[str, Any], name: str) -> dict[str, Any]:
    """A pod of the StatefulSet, without what Podman 4.3 does differently: it publishes every port
    on the host, probes with a curl in the container, and has one emptyDir of a name for all pods.
    """
    spec = copy.deepcopy(template)
    container, = spec["containers"]
    for key in ("ports", *PROBES):
        del container[key]
    for volume in (*spec["volumes"], *container["volumeMounts"]):
        if volume["name"] == "store":
            volume["name"] = f"store-{name}"
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


def test_the_pods_of_the_kubernetes_manifest(podman: Podman) -> None:
    """Podman knows no StatefulSet and no Service. So the pods are made from the template here, and
    an alias in Podman's name server stands for the headless service."""
    objects = {one["kind"]: one
               for one in yaml.safe_load_all((EXAMPLES / "kubernetes.yaml").read_text())}
    wanted = objects["StatefulSet"]["spec"]
    # By the API, stringData overrides data. Podman 4.3 reads only data, and does not decode it.
    keys = {"keyring": new_key()}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "posthaste-keyring"},
              "stringData": keys, "data": dict(keys)}
    template = wanted["template"]["spec"]
    container, = template["containers"]
    pods = [pod_of(template, f"posthaste-{number}") for number in range(wanted["replicas"])]
    routers = [f"{pod['metadata']['name']}-router" for pod in pods]
    podman("network", "create", "pods")

    def play(*more: dict[str, Any]) -> None:
        file = podman.write("pods.yaml", yaml.safe_dump_all([objects["ConfigMap"], *more]))
        podman("kube", "play", f"--network=pods:alias={wanted['serviceName']}", file)

    play(secret, *pods)
    await_cluster(podman, routers)
    assert_confined(podman, routers[0])
    for kind in PROBES:
        assert probe(podman, routers[0], container, kind) == 200
    serve(podman, routers[2])
    await_answer(podman, routers[0])
    before = podman.address(routers[0])
    podman("pod", "rm", "--force", "posthaste-0")
    play(pods[0])
    await_answer(podman, routers[0])
    assert podman.address(routers[0]) != before
    await_cluster(podman, routers)
