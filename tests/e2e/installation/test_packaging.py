# SPDX-License-Identifier: BSD-3-Clause
"""The parts of the packages and of the image that can be tested without installing them."""
from __future__ import annotations

import json
import pathlib
import re

import pytest

import machine_settings
import manuals
import service_steps
from lab.laboratory import ROOT, Laboratory, program
from lab.link import link_program
from lab.namespaces import run

PACKAGING = ROOT / "tools/packaging"

pytestmark = pytest.mark.xdist_group("test_packaging")
IN_FOLDERS = {"posthaste-gate": "gate/posthaste-gate", "posthaste-link": "link/posthaste-link"}


@pytest.fixture(name="generated", scope="module")
def generated_files(build: pathlib.Path, tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    folder = tmp_path_factory.mktemp("manuals")
    manuals.write_manuals(build, folder)
    return folder


def rendered(page: pathlib.Path) -> str:
    """The words of a manual page, about which groff has no warning."""
    done = run("groff", "-man", "-k", "-ww", "-Tutf8", "-P-cbou", "-rLL=200n", page)
    assert not done.stderr
    return " ".join(done.stdout.split())


def completed(generated: pathlib.Path, build: pathlib.Path, line: str) -> set[str]:
    name, *words = line.split(" ")
    path = program(build.resolve(), IN_FOLDERS.get(name, name))
    script = f'''source completions/{name}; COMP_WORDS=("$@"); COMP_CWORD={len(words)}
                 _{name} "$1"; echo "${{COMPREPLY[@]}}"'''
    done = run("bash", "-c", script, "bash", path, *words, cwd=generated)
    assert not done.stderr
    return set(done.stdout.split())


def test_the_manuals_have_every_command(generated: pathlib.Path, build: pathlib.Path) -> None:
    text = rendered(generated / "posthastectl.1")
    tree = json.loads(run(program(build, "posthaste"), "--print-commands").stdout)
    for command in tree["commands"]:
        assert f"{command['usage']} {command['help']}" in text
    assert "posthastectl doctor [" in text and "posthastectl selftest [" in text
    assert "a line of JSON" in rendered(generated / "posthaste-agent.1")


@pytest.mark.parametrize("name", ["posthaste", "posthastectl", "posthaste-gate"])
def test_manual_and_completion_have_every_option(generated: pathlib.Path, build: pathlib.Path,
                                                 name: str) -> None:
    told = run(program(build, IN_FOLDERS.get(name, name)), "--help").stdout
    options = set(re.findall(r"^  (?:-\w,)?(--[\w-]+)", told, flags=re.M))
    assert "--version" in options
    assert options <= set(rendered(generated / f"{name}.1").split())
    assert options == completed(generated, build, f"{name} --")


@pytest.mark.parametrize("verb", manuals.LINK_VERBS)
def test_manual_and_completion_have_every_option_of_the_link(
        generated: pathlib.Path, build: pathlib.Path, verb: str) -> None:
    told = "".join(run(link_program(build), *words, "--help").stdout for words in ([], [verb]))
    options = set(re.findall(r"^ +(?:-\w, ?)?(--[\w-]+)", told, flags=re.M))
    assert "--key-file" in options
    text = rendered(generated / "posthaste-link.1")
    assert options <= set(text.split()) and f"posthaste-link {verb} " in text
    assert options == completed(generated, build, f"posthaste-link {verb} --")
    assert set(manuals.LINK_VERBS) == completed(generated, build, "posthaste-link ")


@pytest.mark.parametrize("settings, page", [("gate/gate.conf", "posthaste-gate.1"),
                                            ("link/example.conf", "posthaste-link.1")])
def test_the_manual_has_the_settings_of_a_service(generated: pathlib.Path, settings: str,
                                                  page: str) -> None:
    comments = re.findall(r"^#(.*)", (PACKAGING / settings).read_text(), flags=re.M)
    assert " ".join("".join(comments).split()) in rendered(generated / page)


def test_the_manual_has_every_key(generated: pathlib.Path) -> None:
    text = rendered(generated / "posthaste.ini.5")
    for row in (ROOT / "tests/golden/config_keys.txt").read_text().splitlines():
        name, allowed, *_ = row.split(" | ")
        assert f" {name.split('.')[1]} = " in text and allowed in text


def test_the_manual_has_every_metric(generated: pathlib.Path, build: pathlib.Path) -> None:
    text = rendered(generated / "posthaste-metrics.7")
    metrics = json.loads(run(program(build, "posthaste"), "--print-metrics").stdout)
    assert metrics and all(each["name"] in text and each["help"] in text for each in metrics)


@pytest.mark.parametrize("line, offers", [
    ("posthastectl sho", {"show"}),
    ("posthastectl --json -t 3 show polic", {"policies", "policy"}),
    ("posthastectl help cluster keys ", {"list", "install", "use", "remove"}),
    ("posthastectl cluster check --e", {"--expect"}),
    ("posthastectl cluster check --expect ", set()),
    ("posthastectl doctor --in", {"--ini"}),
    ("posthastectl self", {"selftest"}),
    ("posthastectl selftest --v", {"--version", "--vlan"}),
    ("posthastectl selftest --config posthaste.i", {"posthaste.ini.5"}),
    ("posthastectl policy test posthaste.i", {"posthaste.ini.5"}),
    ("posthastectl -s missing.sock show agents --port ", set()),
    ("posthaste-link --router 192.0.2.1 connect mcp/files --trust posthaste.i",
     {"posthaste.ini.5"}),
    ("posthaste-gate --listen :4748 --cert posthaste.i", {"posthaste.ini.5"}),
    ("posthaste --check posthaste.i", {"posthaste.ini.5"}),
    ("posthaste posthaste.i", {"posthaste.ini.5"})])
def test_bash_completes(generated: pathlib.Path, build: pathlib.Path, line: str,
                        offers: set[str]) -> None:
    assert completed(generated, build, line) == offers


def test_the_packaged_file_starts_and_bash_completes_its_port(
        generated: pathlib.Path, lab: Laboratory) -> None:
    router = lab.router("posthaste", [], lab.namespace("empty"))
    text = (PACKAGING / "posthaste.ini").read_text() + "[system]\nrun_dir = /run/posthaste\n"
    text = text.replace("-monitor/", "/monitor-")
    router.ini.write_text(re.sub("/(run|var/lib)/posthaste", str(router.folder), text))
    router.start()
    socket = service_steps.admin_socket(service_steps.read_settings(router.ini))
    for option in ("--port ", "--port =", "--port = e"):  # bash splits words at '='
        line = f"posthastectl --socket {socket} show agents {option}"
        assert completed(generated, lab.build, line) == {"edge0"}


def linked_in(folder: pathlib.Path, target: pathlib.Path) -> str:
    """Another path of the target, since a unit splits a path that has a space."""
    (folder / target.name).symlink_to(target.resolve())
    return str(folder / target.name)


@pytest.mark.slow
def test_systemd_accepts_the_unit(build: pathlib.Path, tmp_path: pathlib.Path) -> None:
    text = "".join((PACKAGING / name).read_text()
                   for name in ("debian/posthaste.service", "without-iommu.conf"))
    unit = tmp_path / "posthaste.service"
    unit.write_text(text.replace("/usr/bin", linked_in(tmp_path, build / "controlplane"))
                    .replace("/usr/share/posthaste", linked_in(tmp_path, PACKAGING)))
    assert unit.name not in run("systemd-analyze", "verify", "--man=no", unit).stderr


@pytest.mark.slow
@pytest.mark.parametrize("name", ["posthaste-gate.service", "posthaste-link@.service"])
def test_systemd_accepts_the_units_of_gate_and_link(tmp_path: pathlib.Path, name: str) -> None:
    unit = tmp_path / name.replace("@", "@files")
    unit.write_text((PACKAGING / "debian" / name).read_text()
                    .replace("/usr/share/posthaste-", f"{linked_in(tmp_path, PACKAGING)}/"))
    assert unit.name not in run("systemd-analyze", "verify", "--man=no", unit).stderr


def test_the_service_finds_cards_and_socket(tmp_path: pathlib.Path) -> None:
    file = tmp_path / "router.ini"
    file.write_text('[system]\nname = "west"\n[port a]\n;device = 01:00.0\ndevice=0A:00.1,x=1\n'
                    "[port b]\ndevice = 'net_bonding0,slave=0001:02:00.0,slave=02:00.1'\n"
                    "[port c]\ndevice = net_tap0\n", encoding="utf-8-sig", newline="\r\n")
    settings = service_steps.read_settings(file)
    assert service_steps.cards_of(settings) == ["0000:0a:00.1", "0001:02:00.0", "0000:02:00.1"]
    assert service_steps.admin_socket(settings) == "/run/posthaste/west.sock"


@pytest.mark.parametrize("megabytes, pages", [(100, 30), (1044, 30), (1045, 31)])
def test_only_missing_hugepages_are_reserved(tmp_path: pathlib.Path, megabytes: int,
                                             pages: int) -> None:
    for size, free in ((2048, "10"), (1048576, "1")):
        (tmp_path / f"hugepages-{size}kB").mkdir()
        (tmp_path / f"hugepages-{size}kB/free_hugepages").write_text(free)
    count = tmp_path / "hugepages-2048kB/nr_hugepages"
    count.write_text("30")
    service_steps.reserve_hugepages(megabytes, tmp_path)
    assert int(count.read_text()) == pages


def test_a_node_that_lacks_memory_leaves_no_pages_behind(
        tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    counts = [tmp_path / f"node{node}/hugepages/hugepages-2048kB/nr_hugepages" for node in range(3)]
    for count in counts:
        count.parent.mkdir(parents=True)
        count.write_text("5")
        count.with_name("free_hugepages").write_text("1")
    write = pathlib.Path.write_text
    monkeypatch.setattr(pathlib.Path, "write_text", lambda path, text: write(
        path, str(min(int(text), 20)) if path == counts[1] else text))  # as the kernel does
    service_steps.reserve_on_nodes(
        [[{"node": 0, "megabytes": 22}, {"node": 1, "megabytes": 102}],
         [{"node": 1, "megabytes": 22}, {"node": 2, "megabytes": 102}]], tmp_path)
    assert [count.read_text() for count in counts] == ["5", "15", "55"]


def test_systemd_waits_for_the_longest_drain() -> None:
    longest = re.search(r"system.drain_ms .* to (\d+) ms",
                        (ROOT / "tests/golden/config_keys.txt").read_text())
    waits = re.search(r"^TimeoutStopSec=(\d+)min$",
                      (PACKAGING / "debian/posthaste.service").read_text(), flags=re.M)
    assert longest and waits and int(waits[1]) * 60_000 > int(longest[1])


@pytest.mark.parametrize("interface, match, encoding", [
    ("eno1", "Name=eno1", "utf-8"), ("0A:00.0", "Path=pci-0000:0a:00.0", "utf-8-sig"),
    ("02:00:00:00:00:01", "MACAddress=02:00:00:00:00:01", "utf-16")])
def test_machine_settings_become_a_network(tmp_path: pathlib.Path, interface: str, match: str,
                                           encoding: str) -> None:
    file = tmp_path / "machine.ini"
    file.write_text(f"[Management]\ninterface = {interface}\n"
                    "  address = 192.0.2.1/24, 2001:db8::1/64 ; ours\ndns = '192.0.2.53'\n",
                    encoding=encoding, newline="\r\n")
    values = machine_settings.read_machine(file)
    lines = set(machine_settings.network_text(values["interface"], values).splitlines())
    assert {match, "Address=192.0.2.1/24", "Address=2001:db8::1/64", "DNS=192.0.2.53"} <= lines
    assert "DHCP=yes" not in lines


@pytest.mark.parametrize("text, reason", [
    ("[management]\naddress = 192.0.2.1", "as in 192.0.2.1/24"),
    ("[management]\ngateway = 192.0.2.256", "allowed: IP addresses"),
    ("[management]\nadress = dhcp", "adress: unknown key"),
    ("[machine]\npassword_hash = secret", "password_hash: allowed"),
    ("[network]", "unknown section"),
    ("address = dhcp", "line: 1")])
def test_wrong_machine_settings_are_named(tmp_path: pathlib.Path, text: str, reason: str) -> None:
    (tmp_path / "machine.ini").write_text(text)
    with pytest.raises(service_steps.Refused, match=reason):
        machine_settings.read_machine(tmp_path / "machine.ini")
