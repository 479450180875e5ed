# SPDX-License-Identifier: BSD-3-Clause
"""The container image under Podman: by itself, with the Compose file, and as Kubernetes pods."""
from __future__ import annotations

import http.client
import json
import os
import pathlib
import re
import shutil
import tarfile
from collections.abc import Callable, Iterator
from typing import Any

import pytest
import yaml

from appliance.kubectl import PROBES
from appliance.messages import await_hello
from appliance.podman import Podman
from debian_system import machine_mirrors
from lab import clock
from lab.gate import Authority
from lab.laboratory import ROOT, Laboratory, client
from lab.namespaces import run, wait_until
from make_container import NAME, SECRET, USER_ID
from testkit.page import MANUAL, code_blocks

EXAMPLES = ROOT / "configs/containers"
CONFINED = ("--read-only", "--read-only-tmpfs=false", "--cap-drop=all",
            "--security-opt=no-new-privileges")
STAND_INS = f"""docker() {{ "podman-$@"; }}
kubectl() {{ /usr/bin/python3 '{ROOT}/tests/appliance/kubectl.py' "$@"; }}
"""
# The one secret that the container has: of the image, of Compose, or of Kubernetes.
WITH_SECRET = (f"--secret-file=$(ls {SECRET} /run/secrets/default.secret "
               "/run/secrets/tenants/default 2>/dev/null)")
AGENT = f"posthaste-agent {WITH_SECRET}"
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
    podman("exec", "--detach", container, "sh", "-c",
           f"exec {AGENT} --timeout=60 serve text/upper -- tr a-z A-Z")


def await_answer(podman: Podman, container: str) -> None:
    wait_until(lambda: podman("exec", container, "sh", "-c", f"{AGENT} request text/upper hello",
                              check=False) == "HELLO",
               60.0, f"an answer in {container}", pause=0.5)


def request_from_the_host(podman: Podman, *options: str) -> str:
    """The reply, or the error."""
    done = podman.beside("/usr/bin/python3", "-B", "-m", "posthaste", "--timeout=30", *options,
                         "request", "text/upper", "outside", check=False,
                         cwd=pathlib.Path(client.__file__).parent)
    return done.stdout or done.stderr


def await_cluster(podman: Podman, containers: list[str]) -> None:
    for container in containers:
        podman("exec", container, "posthastectl", "cluster", "check", f"--expect={len(containers)}",
               "--wait=90")


def assert_confined(podman: Podman, container: str, program: str = "posthaste") -> None:
    status = podman("exec", container, "cat", "/proc/1/status")
    for line in (f"Name:\t{program}", f"Uid:\t{USER_ID}\t{USER_ID}", f"CapBnd:\t{0:016}",
                 "NoNewPrivs:\t1", "HugetlbPages:\t       0 kB"):
        assert line in status
    assert " / overlay ro," in podman("exec", container, "cat", "/proc/1/mounts")


def shell(podman: Podman, block: str, **options: Any) -> str:
    return podman.beside("bash", "-eo", "pipefail", "-c", STAND_INS + block, input="",
                         **options).stdout


def test_the_image_is_small_and_has_nothing_of_this_machine(image: pathlib.Path) -> None:
    assert image.stat().st_size < 50_000_000
    mirror = machine_mirrors()[0].split()[1].encode()
    with tarfile.open(image) as archive:
        layer, = json.load(archive.extractfile("manifest.json"))[0]["Layers"]
        with tarfile.open(fileobj=archive.extractfile(layer), mode="r|gz") as files:
            for member in files:
                assert not member.mode & 0o6000, member.name
                assert member.name not in ("etc/hostname", "etc/resolv.conf", "etc/shadow")
                assert not member.name.startswith("var/lib/posthaste/")
                if member.name.startswith("usr/share/doc/posthaste/"):
                    assert member.name.endswith("/copyright")
                if member.isfile() and member.name.startswith(("etc/", "var/")):
                    assert mirror not in files.extractfile(member).read(), member.name


def test_the_container_of_the_manual_serves_in_the_advised_memory(
        lab: Laboratory, podman: Podman, image: pathlib.Path) -> None:
    block, agents = code_blocks(MANUAL / "containers.md", "a-container")
    make, *start, show = block.splitlines()
    assert make == "sudo tools/container", "the fixture `image` runs it"
    (podman.folder / "build-container").mkdir()
    (podman.folder / "build-container/posthaste.tar").symlink_to(image)
    megabytes, = re.findall(r"Give\sit\s(\d+)\sMB", (MANUAL / "containers.md").read_text())
    shell(podman, "\n".join(start).replace("podman run", f"podman run --memory={megabytes}m"))
    wait_until(lambda: "ready: " in podman.log("posthaste"), 60.0, "the start", pause=0.5)
    assert re.search("edge +yes +yes", shell(podman, show))
    assert podman.inspect("posthaste")["HostConfig"]["Memory"] == int(megabytes) << 20
    copy, agents = agents.split("\n", 1)
    shell(podman, copy)
    await_hello(lab, podman.command("env", f"PATH={ROOT}/tools/packaging:{os.defpath}",
                                    f"PYTHONPATH={ROOT}/tools/client", "bash", "-c"), agents)
    assert "memory_low" not in podman("exec", "posthaste", "posthastectl", "--json", "check")


@pytest.mark.parametrize("user", [USER_ID, 1_000_123])
def test_the_image_serves_agents_without_privileges(podman: Podman, user: int) -> None:
    podman("run", "--detach", "--name=alone", "--publish=127.0.0.1:4747:4747/udp", *CONFINED,
           *([f"--user={user}"] if user != USER_ID else []), NAME)
    await_success(podman, "exec", "alone", "posthastectl", "show", "ports")
    if user == USER_ID:
        assert_confined(podman, "alone")
    serve(podman, "alone")
    await_answer(podman, "alone")
    podman("cp", f"alone:{SECRET}", "copied.secret")
    option = f"--secret-file={podman.folder}/copied.secret"
    assert request_from_the_host(podman, option) == "OUTSIDE"
    assert "token" in request_from_the_host(podman)
    assert f"Agents need the secret in {SECRET}" in podman.log("alone")


def test_only_containers_with_one_volume_have_the_same_secret(podman: Podman) -> None:
    secrets = []
    for volume in 2 * [["--volume=kept:/var/lib/posthaste"]] + 2 * [[]]:
        podman("run", "--detach", "--name=alone", *CONFINED, *volume, NAME)
        await_success(podman, "exec", "alone", "posthastectl", "show", "ports")
        secrets.append(podman("exec", "alone", "cat", SECRET))
        assert secrets[-1] not in podman.log("alone")
        podman("rm", "--force", "--time=0", "alone")
    assert secrets[0] == secrets[1] and len(set(secrets)) == 3


def test_the_image_links_a_command_without_privileges(podman: Podman) -> None:
    podman("run", "--detach", "--name=alone", *CONFINED, NAME)
    await_success(podman, "exec", "alone", "posthastectl", "show", "ports")
    podman("run", "--detach", "--name=link", "--network=container:alone", *CONFINED,
           "--volumes-from=alone:ro", "--entrypoint=posthaste-link", NAME,
           f"--secret-file={SECRET}",
           "expose", "text/upper", "--allow-anyone", "--", "tr", "a-z", "A-Z")
    assert podman("exec", "--interactive", "alone", "posthaste-link", "connect", "text/upper",
                  f"--secret-file={SECRET}", "--timeout=60", input="hello") == "HELLO"
    podman("stop", "--time=60", "link")
    assert podman.inspect("link")["State"]["ExitCode"] == 0
    podman("rm", "link")  # before the container whose network it has


def test_openssl_in_the_image_finds_the_authorities(podman: Podman) -> None:
    count = "import ssl; print(len(ssl.create_default_context().get_ca_certs()))"
    assert int(podman("run", *CONFINED, "--entrypoint=python3", NAME, "-c", count)) > 100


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
    began = clock.now()
    podman("stop", "--time=60", "alone")
    measured("podman stop", clock.now() - began)
    assert podman.inspect("alone")["State"]["ExitCode"] == 0


def test_three_routers_of_the_compose_file(podman: Podman, measured: Measured) -> None:
    folder = shutil.copytree(EXAMPLES, podman.folder / "site",
                             ignore=shutil.ignore_patterns("secrets"))
    block, = code_blocks(MANUAL / "containers.md", "compose")
    assert re.search("result +equal", shell(podman, block, cwd=folder))
    routers = [f"site_router{number}_1" for number in (1, 2, 3)]
    await_cluster(podman, routers)
    assert_confined(podman, routers[0])
    assert succeeds(podman, "healthcheck", "run", routers[0])
    serve(podman, routers[2])
    await_answer(podman, routers[0])
    assert request_from_the_host(podman, f"--secret-file={folder}/default.secret") == "OUTSIDE"
    assert "token" in request_from_the_host(podman)
    for ending in ("stop", "kill"):
        before = podman.address(routers[0])
        podman(ending, routers[0])
        podman("wait", routers[0])
        began = clock.now()
        podman("start", routers[0])
        await_answer(podman, routers[0])
        measured(f"podman {ending}, then start at another address, to an answer",
                 clock.now() - began)
        assert podman.address(routers[0]) != before
        await_cluster(podman, routers)
    for router in routers:
        assert "[cluster] node" not in podman.log(router), "it is no conflict of names"


def await_answer_by_gate(podman: Podman, container: str, url: str, authority: Authority) -> None:
    """The caller runs in that container."""
    command = f"{AGENT} --router {url} --ca-file /dev/shm/ca.pem request text/upper hello"
    wait_until(lambda: podman("exec", "--interactive", container, "sh", "-c",
                              f"cat >/dev/shm/ca.pem; {command}", check=False,
                              input=authority.file.read_text()) == "HELLO",
               60.0, f"an answer through {url}", pause=0.5)


def test_the_gate_of_the_compose_file_follows_its_router(podman: Podman) -> None:
    folder = shutil.copytree(EXAMPLES, podman.folder / "gated",
                             ignore=shutil.ignore_patterns("secrets"))
    authority = Authority(folder)
    authority.issue("gate", "gate", "localhost")
    routers, = code_blocks(MANUAL / "containers.md", "compose")
    gate, _ = code_blocks(MANUAL / "containers.md", "a-gate-in-a-container")
    shell(podman, routers + gate, cwd=folder)
    await_success(podman, "healthcheck", "run", "gated_gate_1")
    assert_confined(podman, "gated_gate_1", "posthaste-gate")
    first, other = "gated_router1_1", "gated_router2_1"
    before = podman.address(first)
    serve(podman, other)
    await_answer_by_gate(podman, other, "wss://gate:4748", authority)
    podman("stop", first)
    podman("start", first)
    assert podman.address(first) != before
    await_answer_by_gate(podman, other, "wss://gate:4748", authority)
    options = ("--router=wss://localhost:4748", f"--ca-file={authority.file}")
    assert "token" in request_from_the_host(podman, *options)
    assert request_from_the_host(podman, *options,
                                 f"--secret-file={folder}/default.secret") == "OUTSIDE"


def probe(podman: Podman, router: str, container: dict[str, Any], kind: str) -> int:
    """The status that a kubelet would get."""
    asked = container[kind]["httpGet"]
    port, = (one["containerPort"] for one in container["ports"] if one["name"] == asked["port"])
    address = podman.address(router)
    with podman.space.entered():
        connection = http.client.HTTPConnection(address, port, timeout=30)
        connection.request("GET", asked["path"])
    return connection.getresponse().status


@pytest.fixture(name="routers")
def kubernetes_routers(podman: Podman) -> Iterator[list[str]]:
    block, = code_blocks(MANUAL / "containers.md", "kubernetes")
    assert re.search("result +equal", shell(podman, block, cwd=ROOT))
    yield [f"posthaste-{number}-router" for number in range(3)]
    shutil.rmtree(podman.folder / "kubernetes")


def test_the_pods_of_the_kubernetes_manifest(podman: Podman, routers: list[str]) -> None:
    *_, stateful_set = yaml.safe_load_all((EXAMPLES / "kubernetes.yaml").read_text())
    container, = stateful_set["spec"]["template"]["spec"]["containers"]
    await_cluster(podman, routers)
    assert_confined(podman, routers[0])
    for kind in PROBES:
        assert probe(podman, routers[0], container, kind) == 200
    serve(podman, routers[2])
    await_answer(podman, routers[0])
    before = podman.address(routers[0])
    shell(podman, "kubectl delete pod posthaste-0")
    await_answer(podman, routers[0])
    assert podman.address(routers[0]) != before
    await_cluster(podman, routers)


def test_the_gates_of_the_kubernetes_manifest(podman: Podman, routers: list[str]) -> None:
    text = (EXAMPLES / "kubernetes-gate.yaml").read_text()
    podman.write("kubernetes-gate.yaml", text)
    authority = Authority(podman.folder)
    authority.issue("gate", "posthaste-gate")
    shell(podman, code_blocks(MANUAL / "containers.md", "a-gate-in-a-container")[1])
    *_, deployment = yaml.safe_load_all(text)
    container, = deployment["spec"]["template"]["spec"]["containers"]
    assert_confined(podman, "posthaste-gate-0-gate", "posthaste-gate")
    for kind in ("livenessProbe", "readinessProbe"):
        assert probe(podman, "posthaste-gate-0-gate", container, kind) == 200
    serve(podman, routers[2])
    await_answer_by_gate(podman, routers[0], "wss://posthaste-gate:4748", authority)


def test_the_pod_of_a_tenants_agent(podman: Podman, routers: list[str]) -> None:
    """Follows the steps in the first lines of its manifest."""
    text = (EXAMPLES / "kubernetes-agent.yaml").read_text()
    apply, request = (re.sub("(?m)^#   ", "", block)
                      for block in re.findall(r"(?m)(?:^#   .*\n)+", text))
    podman.write("kubernetes-agent.yaml", text)
    shell(podman, apply)
    await_cluster(podman, routers)
    wait_until(lambda: shell(podman, request, check=False) == "HELLO", 60.0, request, pause=0.5)
    stranger = re.sub(r"--secret-file \S+", "", request.strip())
    assert "token" in shell(podman, f"! {stranger} 2>&1")
