# SPDX-License-Identifier: BSD-3-Clause
"""The packages on an empty Debian with systemd. The last test removes them."""
from __future__ import annotations

import concurrent.futures
import contextlib
import os
import pathlib
import re
import shutil
import socket
import statistics
from collections.abc import Callable, Iterator

import pytest
from scapy.layers.inet import IP, UDP
from scapy.utils import wrpcap

from appliance.container import Container, three_machines
from appliance.gate_service import GateService
from appliance.link_services import FOLDER, Instance, LinkServices, Unit, call_echo
from appliance.messages import await_forwarding, await_hello
from debian_system import install_debian, proxy_variables
from lab import clock
from lab.laboratory import ROOT, Laboratory, client
from lab.namespaces import link, run, wait_until
from make_package import PROGRAMS, RELEASE
from testing import npm
from testkit.page import MANUAL, code_blocks
from testkit.tshark import read_fields
from vm.initramfs import libraries as libraries_of

INSTALL = "apt-get install --yes"
ROUTER = "/packages/posthaste_*.deb /packages/posthastectl_*.deb"
LINK = "/packages/posthaste-link_*.deb /packages/libposthaste2_*.deb"
GATE = "/packages/posthaste-gate_*.deb"
DOCUMENTS = "usr/share/doc/posthaste"
CALLER = "connect test/web --trust-anyone --listen 3001"
SECRET = "var/lib/posthaste/default.secret"
Measured = Callable[[str, float], None]


def download(root: pathlib.Path, script: str) -> None:
    """Runs apt with the network of this machine; the container has none."""
    run("chroot", root, "sh", "-ec", script, env={**proxy_variables(), **os.environ})


def copy_node(root: pathlib.Path) -> None:
    """Debian's Node.js is too old. No other program may find the libraries of this one."""
    node, folder = npm.node().resolve(), root / "opt/node"
    folder.mkdir(parents=True, exist_ok=True)
    shutil.copy(node, folder / "node")
    for name, library in libraries_of([node]).items():
        if not re.match(r"ld-|lib(c|dl|m|pthread|rt)\.so", name):  # glibc must match its loader
            shutil.copy(library, folder / name)
    script = root / "usr/local/bin/node"
    script.write_text('#!/bin/sh\nLD_LIBRARY_PATH=/opt/node exec /opt/node/node "$@"\n')
    script.chmod(0o755)


@pytest.fixture(name="system", scope="module")
def empty_debian(lab: Laboratory, packages: pathlib.Path) -> pathlib.Path:
    """Its apt has downloaded what the packages need, and asks no questions."""
    root = lab.folder / "system"
    install_debian(root, ["systemd-sysv", "dbus"])
    shutil.copytree(packages, root / "packages")
    shutil.copy("/etc/hosts", root / "etc")
    (root / "etc/apt/apt.conf.d/yes").write_text("APT::Get::Assume-Yes true;\n")
    download(root, f"apt-get update; {INSTALL} --download-only /packages/*.deb")
    return root


@pytest.fixture(name="later", scope="module")
def later_packages(lab: Laboratory) -> pathlib.Path:
    run(ROOT / "tools/package", "--build", lab.build, "--version", "99", "--debian-only",
        "--output", lab.folder / "later")
    return lab.folder / "later"


@pytest.fixture(name="site", scope="class")
def site_of_the_manual(lab: Laboratory, system: pathlib.Path) -> Iterator[list[Container]]:
    install, = code_blocks(MANUAL / "appliance.md", "install")
    ini, make_secrets, configure, check, _ = code_blocks(MANUAL / "cluster.md", "three-machines")
    machines = three_machines(lab, system)
    files = machines[0].root / "site"
    files.mkdir()
    (files / "posthaste.ini").write_text(ini)
    machines[0].shell(f"cd /site\n{make_secrets}")
    for machine in machines:
        # The fixture `packages` has run the real tools/package.
        assert "edge0" in machine.output(
            f"tools/package() {{ cp -r /packages build-packages; }}\n{install}")
        shutil.copytree(files, machine.root / "copied")
        machine.shell(f"cd /copied\n{configure}")
    machines[0].shell(check)
    yield machines
    for machine in machines:
        print(machine.output("journalctl --lines 40 --unit posthaste"))
        machine.close()


@pytest.fixture(name="debian", scope="module")
def debian_with_router(lab: Laboratory, system: pathlib.Path, measured: Measured) -> Container:
    root = lab.folder / "debian"
    run("cp", "--archive", system, root)
    debian = Container(lab, root)
    began = clock.now()
    debian.shell(f"{INSTALL} {ROUTER}; posthastectl show ports || ! journalctl -u posthaste")
    measured("downloaded packages to running service", clock.now() - began)
    link(lab.namespace("agents"), "edge", debian.space, "eth1")
    lab.namespaces["agents"].address("edge", "192.0.2.2/24")
    download(root, f"{INSTALL} --no-install-recommends --download-only /packages/*.deb")
    debian.shell(f"{INSTALL} --no-install-recommends /packages/*.deb")
    return debian


@pytest.fixture(name="ini")
def connected_configuration(debian: Container) -> Iterator[pathlib.Path]:
    """The installed file, changed as its comment says, and open to the tests' hand-written agents.
    The router runs with it."""
    ini = debian.root / "etc/posthaste/posthaste.ini"
    installed = ini.read_text()
    replace(ini, "net_null0,no-rx=1", "net_af_packet0,iface=eth1")
    ini.write_text(ini.read_text() + "identity = open\n")
    debian.shell("systemctl restart posthaste")
    yield ini
    print(debian.output("journalctl --lines 40 --unit posthaste"))
    ini.write_text(installed)
    debian.shell("systemctl restart posthaste")


@pytest.fixture(name="links")
def link_services(lab: Laboratory, debian: Container) -> Iterator[LinkServices]:
    with contextlib.closing(LinkServices(lab, debian)) as links:
        yield links


@pytest.fixture(name="everything")
def service_of_the_page(debian: Container, links: LinkServices) -> Instance:
    """The MCP server of the manual. Another instance leads to it from port 3001."""
    if not (debian.root / "opt/mcp").exists():
        try:
            copy_node(debian.root)
            shutil.copytree(npm.packages(), debian.root / "opt/mcp/node_modules", symlinks=True)
        except npm.MissingProgram as missing:
            pytest.skip(str(missing))
    settings, commands, _ = code_blocks(MANUAL / "mcp.md", "as-a-service")
    server = links.configure("everything", settings)
    links.list_ids("callers.txt")
    links.list_ids("servers.txt", debian.output(commands))
    caller = links.start("caller",
                         f"connect mcp/everything --trust {FOLDER}/servers.txt --listen 3001")
    links.list_ids("callers.txt", *caller.ids())
    server.systemctl("reload")
    server.await_line(r"callers.txt: 1 id")
    return server


@pytest.fixture(name="gate")
def gate_service(lab: Laboratory, debian: Container) -> Iterator[GateService]:
    with contextlib.closing(GateService(lab, debian)) as gate:
        yield gate


def replace(file: pathlib.Path, old: str, new: str) -> None:
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new))


def test_lintian_finds_no_error(packages: pathlib.Path) -> None:
    checked = run("lintian", "--fail-on", "error", *packages.glob("*.deb"), check=False)
    assert checked.returncode == 0, checked.stdout + checked.stderr


@pytest.mark.parametrize("name", [pathlib.Path(program).name for program in PROGRAMS])
def test_a_program_keeps_its_cpp_library_to_itself(debian: Container, name: str) -> None:
    headers = run("objdump", "-p", debian.root / "usr/bin" / name).stdout
    assert not re.findall(r"libstdc\+\+|R(?:UN)?PATH", headers)
    log = debian.output(f"LD_BIND_NOW=1 LD_DEBUG=bindings {name} --version 2>&1")
    assert "binding file" in log
    taken = set(re.findall(rf"binding file \S*/(lib[^./]+)\S* .* to {name} .* `(\w+)'", log))
    cpp = {symbol for _, symbol in taken if symbol.startswith(("_Z", "__cxa_", "__gxx_"))}
    assert all("_new_handler" in symbol for symbol in cpp), cpp
    if name == "posthaste":  # for the memory guard, and the allocator's settings
        assert {("libjemalloc", "_ZSt15set_new_handlerPFvvE"), ("libjemalloc", "malloc_conf"),
                ("libjemalloc", "mmap")} <= taken


def test_the_c_library_needs_only_glibc(debian: Container) -> None:
    library = debian.root / "usr/lib/x86_64-linux-gnu/libposthaste.so.2"
    needs = re.findall(r"(?:NEEDED|R(?:UN)?PATH) +(\S+)", run("objdump", "-p", library).stdout)
    assert set(needs) - {"ld-linux-x86-64.so.2", "libm.so.6"} == {"libc.so.6"}


class TestThreeMachines:
    @staticmethod
    def await_answer(lab: Laboratory, site: list[Container]) -> None:
        *_, agents = code_blocks(MANUAL / "cluster.md", "three-machines")
        await_hello(lab, site[0].command("env", "--chdir=/site", "bash", "-c"), agents)

    def test_one_tenant_calls_the_other(self, lab: Laboratory, site: list[Container]) -> None:
        self.await_answer(lab, site)

    def test_each_installation_has_created_its_own_secret(self, site: list[Container]) -> None:
        assert len({(machine.root / SECRET).read_text() for machine in site}) == len(site)

    def test_they_are_upgraded_one_at_a_time(self, lab: Laboratory, site: list[Container],
                                             later: pathlib.Path) -> None:
        upgrade, = code_blocks(MANUAL / "operating.md", "upgrade")
        for machine in site:
            pid = machine.service("MainPID")
            shutil.copytree(later, machine.root / "later")
            printed = machine.output(f"cd /later\n{upgrade}")
            assert all(peer.root.name in printed for peer in site)
            assert machine.output("dpkg-query --show posthaste").split()[1] == "99"
            assert machine.service("MainPID") not in (pid, "0")
        self.await_answer(lab, site)


def test_the_links_of_the_installed_manual_work(debian: Container) -> None:
    top = debian.root / DOCUMENTS
    for file in filter(pathlib.Path.is_file, MANUAL.rglob("*")):
        assert (top / file.relative_to(ROOT)).is_file() != file.is_relative_to(MANUAL / "docsite")
    assert not [f"{page.relative_to(top)}: {target}" for page in top.rglob("*.md")
                for target in re.findall(r"\]\(([^):#]+)[)#]", page.read_text())
                if not (page.resolve().parent / target).exists()]


def test_examples_and_pages_are_at_their_known_paths(debian: Container) -> None:
    named = debian.output("systemctl cat posthaste posthaste-gate posthaste-link@; "
                          f"cat /etc/posthaste*/*.*; zcat /{DOCUMENTS}/changelog.gz")
    for path in (*re.findall(r"usr/share/doc/\S*\w", named), f"{DOCUMENTS}/release-notes.md",
                 *(f"{DOCUMENTS}/{file.name}" for file in ROOT.glob("configs/*.ini")),
                 f"{DOCUMENTS}/secrets.rules",
                 f"{DOCUMENTS}-link/mcp.md", f"{DOCUMENTS}-link/README.md"):
        assert (debian.root / path).exists()


def test_all_that_is_installed_has_one_version(debian: Container) -> None:
    names = [path.name.split("_")[0] for path in debian.root.glob("packages/*.deb")]
    shown = debian.output(f"dpkg-query --show {' '.join(names)}")
    version, = {line.split()[1] for line in shown.splitlines()}
    assert version.startswith(f"{RELEASE}+")
    assert debian.output("python3 -c 'import posthaste; print(posthaste.__version__)'") == RELEASE
    libraries = debian.root / "usr/lib/x86_64-linux-gnu"
    assert (libraries / "libposthaste.so").readlink().name == "libposthaste.so.2"
    assert f"\nVersion: {RELEASE}\n" in (libraries / "pkgconfig/posthaste.pc").read_text()
    for name in "posthaste-config.cmake", "posthaste-config-version.cmake":
        assert RELEASE in (libraries / "cmake/posthaste" / name).read_text()


@pytest.mark.parametrize("suffix", ["-py3-none-linux_x86_64.whl", ".tar.gz", ".tgz"])
def test_the_client_packages_are_written(packages: pathlib.Path, suffix: str) -> None:
    if suffix == ".tgz":
        try:
            npm.packages(ROOT / "tools/client/javascript")
        except npm.MissingProgram as missing:
            pytest.skip(str(missing))
    assert (packages / f"posthaste-{RELEASE}{suffix}").is_file()


def test_the_python_package_has_its_own_library(debian: Container) -> None:
    source = "import posthaste.library, posthaste_client; print(posthaste.library.path())"
    assert debian.output(f"python3 -c '{source}'") == \
        "/usr/lib/python3/dist-packages/posthaste/libposthaste.so.2"
    assert "libwslay" not in debian.output("dpkg --listfiles python3-posthaste")


def test_the_service_runs_without_root(debian: Container) -> None:
    assert debian.service("ActiveState") == "active"
    assert debian.service("UnitFileState") == "enabled"
    assert debian.output(f"stat -c %U /proc/{debian.service('MainPID')}") == "posthaste"


def test_the_installed_file_admits_only_agents_with_the_created_secret(
        lab: Laboratory, debian: Container, ini: pathlib.Path) -> None:
    secret = (debian.root / SECRET).read_text().strip()
    assert debian.output(f"stat -c '%U %a' /{SECRET}") == "posthaste 600"
    replace(ini, "identity = open\n", "")
    journal = debian.output("systemctl restart posthaste; journalctl --sync; journalctl -o cat")
    assert f"created a new secret in /{SECRET}" in journal and secret not in journal
    assert (debian.root / SECRET).read_text().strip() == secret
    *_, agents = code_blocks(MANUAL / "appliance.md", "a-first-router")
    agents = agents.replace("scp root@router:", "cp ").replace("10.1.0.1", "192.0.2.1")
    shell = lab.namespaces["agents"].command("chroot", debian.root, "bash", "-c")
    await_hello(lab, shell, agents)
    stranger = run(*shell, agents.splitlines()[-1].replace("--secret-file default.secret", ""),
                   check=False)
    assert stranger.returncode != 0 and "token" in stranger.stderr


def test_groups_decide_who_may_use_the_sockets(debian: Container) -> None:
    def status(group: str, command: str) -> int:
        return debian.shell(f"runuser -u nobody -g {group} -- posthastectl {command}",
                            check=False).returncode
    monitor = "--socket /run/posthaste-monitor/posthaste.sock"
    assert status("posthaste", "reload") == 0
    assert status("posthaste-monitor", "show ports") == 3
    assert status("posthaste-monitor", f"{monitor} show ports") == 0
    assert status("posthaste-monitor", f"{monitor} reload") != 0
    assert status("nogroup", f"{monitor} show ports") == 3


@pytest.mark.usefixtures("ini")
def test_a_started_service_forwards(lab: Laboratory, debian: Container, measured: Measured) -> None:
    times = []
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for _ in range(5):
            debian.shell("systemctl stop posthaste")
            assert debian.service("Result") == "success"
            began = clock.now()
            started = pool.submit(debian.shell, "systemctl start posthaste")
            arrived = await_forwarding(lab.namespaces["agents"], "192.0.2.2", "192.0.2.1", 30)
            times.append(arrived - began)
            started.result()
    measured("systemctl start to first message, median of 5", statistics.median(times))


def test_a_reload_succeeds_only_if_it_is_applied(debian: Container, ini: pathlib.Path) -> None:
    pid = debian.service("MainPID")
    replace(ini, "192.0.2.1/24", "192.0.2.7/24")
    debian.shell("systemctl reload posthaste")
    assert "192.0.2.7" in debian.output("posthastectl --json show ports")
    for old, new in (("agents_max = 10000", "agents_max = 9000"), ("role = edge", "role = egde")):
        replace(ini, old, new)
        assert debian.shell("systemctl reload posthaste", check=False).returncode != 0
    assert debian.service("MainPID") == pid


def test_a_wrong_file_fails_the_start_with_a_reason(debian: Container, ini: pathlib.Path) -> None:
    replace(ini, "iface=eth1\nrole", "iface=eth9\nrole")
    assert debian.shell("systemctl restart posthaste", check=False).returncode != 0
    assert "eth9" in debian.output("journalctl --sync; journalctl --unit posthaste")


def test_the_production_example_can_change_its_keys(debian: Container, ini: pathlib.Path) -> None:
    shutil.copy(debian.root / DOCUMENTS / "production.ini", ini)
    for old, new in (("hugepages = yes", "hugepages = no"),
                     ("cores = 1, 2, 3", "share_cores = yes"),
                     ("workers = auto", "workers = 2"),
                     ("0000:03:00.0", "net_null0,no-rx=1"), ("0000:04:00.0", "net_null1,no-rx=1")):
        replace(ini, old, new)
    ini.write_text(re.sub(r"(?m)^(agents|providers|claims)_max = .*", r"\1_max = 10000",
                          ini.read_text()))
    debian.space.address("lo", "192.168.10.1/32")
    new_key = "head -c 32 /dev/urandom | base64"
    debian.shell(f"for file in keyring shop.secret billing.secret; do {new_key} >$file; done; "
                 "install -o posthaste -m 600 shop.secret billing.secret /etc/posthaste; "
                 "install -o posthaste -m 600 keyring /var/lib/posthaste; "
                 "systemctl restart posthaste; systemctl reload posthaste")
    key = debian.output(new_key)
    debian.shell(f"posthastectl cluster keys install {key}; systemctl stop posthaste")
    assert key in (debian.root / "var/lib/posthaste/keyring").read_text()
    debian.shell("rm /etc/posthaste/*.secret")  # a purge rightly keeps the operator's own files


def test_file_and_agents_survive_an_upgrade_and_going_back(
        lab: Laboratory, debian: Container, ini: pathlib.Path, later: pathlib.Path) -> None:
    shutil.copytree(later, debian.root / "later")
    agent = lab.agent(lab.namespaces["agents"], "192.0.2.2", "192.0.2.1")
    agent.register(lease_ms=600_000)
    text, secret = ini.read_text(), (debian.root / SECRET).read_text()
    for folder in ("later", "packages"):
        pid = debian.service("MainPID")
        debian.shell(f"{INSTALL} --allow-downgrades {ROUTER.replace('packages', folder)}")
        assert debian.service("MainPID") not in (pid, "0")
        assert (ini.read_text(), (debian.root / SECRET).read_text()) == (text, secret)
        assert str(agent.id) in debian.output("posthastectl show agents")


def assert_an_upgrade_waits(debian: Container, packages: str, unit: Unit, file: pathlib.Path,
                            refused: str, reason: str) -> None:
    """Installs the packages again while `file` has the text `refused`, and then corrects it."""
    pid, text = unit.shown("MainPID"), file.read_text()
    file.write_text(refused)
    try:
        failed = debian.shell(f"{INSTALL} --reinstall {packages} 2>&1", check=False)
        assert failed.returncode != 0
        for part in (f"A restart of {unit.unit}.service would fail", reason, "dpkg --configure -a"):
            assert part in failed.stdout
        assert debian.shell("dpkg --configure -a", check=False).returncode != 0
        assert (unit.shown("MainPID"), unit.shown("ActiveState")) == (pid, "active")
    finally:
        file.write_text(text)
        debian.shell("dpkg --configure -a")
    assert unit.shown("MainPID") not in (pid, "0")


@pytest.mark.parametrize("last_line, reason", [
    ("", "identity = open"),
    ("[tenant shop]\nsecret_file = /of-root.secret\n", "Permission denied")],
    ids=["open by accident", "secret of root"])
def test_a_refused_file_fails_an_upgrade_and_the_router_keeps_running(
        debian: Container, ini: pathlib.Path, last_line: str, reason: str) -> None:
    debian.shell("umask 077; printf '%064d' 1 >/of-root.secret")
    refused = re.sub(r"\[tenant default]\n.*\n|identity = open\n", "", ini.read_text()) + last_line
    assert_an_upgrade_waits(debian, ROUTER, Unit(debian, "posthaste"), ini, refused, reason)


def test_refused_options_fail_an_upgrade_and_the_gate_keeps_running(debian: Container,
                                                                    gate: GateService) -> None:
    gate.issue()
    debian.shell(code_blocks(MANUAL / "gate.md", "as-a-service")[0])
    assert_an_upgrade_waits(debian, GATE, gate, gate.settings,
                            f'{gate.installed}ARGUMENTS="--listen :4748\n    --close-revoked"\n',
                            "--close-revoked")


def test_refused_options_fail_an_upgrade_and_the_link_keeps_running(debian: Container,
                                                                    links: LinkServices) -> None:
    caller = links.start("caller", CALLER)
    file = links.folder / "caller.conf"
    assert_an_upgrade_waits(debian, LINK, caller, file,
                            file.read_text().replace("--trust-anyone", ""), "--trust")


@pytest.mark.usefixtures("ini")
def test_a_backup_brings_the_agents_back(lab: Laboratory, debian: Container) -> None:
    agent = lab.agent(lab.namespaces["agents"], "192.0.2.2", "192.0.2.1")
    agent.register(lease_ms=600_000)
    back_up, restore = code_blocks(MANUAL / "operating.md", "back-up-and-restore")
    debian.shell(back_up)
    debian.shell(f"posthastectl agent remove {agent.id}")
    debian.shell(restore)
    assert str(agent.id) in debian.output("posthastectl show agents")


@pytest.mark.usefixtures("ini")
def test_the_installed_clients_talk_to_each_other(lab: Laboratory, debian: Container) -> None:
    libraries = debian.root / "usr/lib/x86_64-linux-gnu"
    flags = run("env", f"PKG_CONFIG_LIBDIR={libraries}/pkgconfig",
                f"PKG_CONFIG_SYSROOT_DIR={debian.root}",
                "pkg-config", "--cflags", "--libs", "posthaste").stdout.split()
    run("gcc", debian.root / "usr/share/doc/libposthaste-dev/examples/greeter.c", *flags,
        "-o", debian.root / "greeter")
    agents = lab.namespaces["agents"]
    lab.spawn(agents.command("chroot", debian.root, "/greeter", "192.0.2.1"), None)
    wait_until(lambda: "greet/hello" in debian.output("posthastectl show capabilities"), 30)
    answer = agents.run("chroot", debian.root, "/usr/bin/posthaste-agent", "--router", "192.0.2.1",
                        "request", "greet/hello", "Debian")
    assert answer.stdout.strip() == "hello"


def test_the_dissector_is_where_wireshark_looks(lab: Laboratory, debian: Container) -> None:
    folders = dict(line.split(":", 1) for line in run("tshark", "-G", "folders").stdout.split("\n")
                   if ":" in line)
    script = f"{debian.root}{folders['Global Lua Plugins'].strip()}/posthaste.lua"
    frame = client.Message(client.NAMESPACE, client.NAMESPACE, b"seen").encode()
    wrpcap(str(lab.folder / "frame.pcap"), IP() / UDP(sport=50000, dport=4747) / frame)
    assert read_fields((lab.folder / "frame.pcap").read_bytes(), ["posthaste.payload"],
                       dissector=pathlib.Path(script)) == [[b"seen".hex()]]


@pytest.mark.parametrize("files", [GATE, LINK], ids=["gate", "link"])
def test_gate_and_link_need_neither_dpdk_nor_the_router(debian: Container, files: str) -> None:
    planned = debian.output(f"{INSTALL} --simulate --option Dir::State::status=/dev/null {files}")
    names = re.findall(r"^Inst (\S+)", planned, flags=re.M)
    assert {"libwslay1", "libc6"} <= set(names)
    assert not [name for name in names if re.match(r"librte|dpdk|python|posthaste(ctl)?$", name)]


def test_the_gate_serves_once_it_has_a_certificate(lab: Laboratory, debian: Container,
                                                   gate: GateService) -> None:
    assert (gate.shown("UnitFileState"), gate.shown("ActiveState")) == ("disabled", "inactive")
    gate.issue()
    debian.shell(code_blocks(MANUAL / "gate.md", "as-a-service")[0])
    agent = "posthaste-agent --router wss://localhost:4748 --ca-file /authority.pem"
    await_hello(lab, debian.command("bash", "-c"),
                f"{agent} serve text/upper -- tr a-z A-Z &\n{agent} request text/upper hello\n")
    status = debian.output(f"cat /proc/{gate.shown('MainPID')}/status").splitlines()
    assert {f"CapBnd:\t{1 << 10:016x}", "NoNewPrivs:\t1", "Seccomp:\t2"} <= set(status)
    assert "Uid:\t0\t0\t0\t0" not in status
    assert debian.shell("runuser -u nobody cat /run/posthaste-gate/key.pem", check=False).returncode


def test_a_reload_of_the_gate_takes_only_a_right_certificate(debian: Container,
                                                             gate: GateService) -> None:
    start, reload = code_blocks(MANUAL / "gate.md", "as-a-service")
    first = gate.issue()
    debian.shell(start)
    pid, renewed = gate.shown("MainPID"), gate.issue()
    debian.shell("install -m 600 gate.pem /etc/posthaste-gate/")  # without its key
    assert debian.shell(reload, check=False).returncode != 0
    assert gate.certificate() == first
    debian.shell(f"install -m 600 gate.key /etc/posthaste-gate/; {reload}")
    gate.await_line("reloaded the certificates")
    assert (gate.certificate(), gate.shown("MainPID")) == (renewed, pid)


def test_a_reload_of_the_gate_fails_if_its_options_need_a_restart(debian: Container,
                                                                  gate: GateService) -> None:
    gate.issue()
    debian.shell(code_blocks(MANUAL / "gate.md", "as-a-service")[0])
    renewed, paths = gate.issue(), "CERT=/gate.pem\nKEY=/gate.key\n"
    gate.settings.write_text(f"{gate.installed}{paths}ARGUMENTS=--client-ca /authority.pem\n")
    assert not gate.reloads()
    gate.await_line("gate.conf .* systemctl restart posthaste-gate")
    gate.await_line("reloaded the certificates")
    assert gate.certificate() == renewed
    gate.settings.write_text(f"{gate.installed}{paths}")
    assert gate.reloads(), "other paths need no restart"


def test_a_reload_of_a_plain_gate_fails_with_a_certificate(gate: GateService) -> None:
    gate.issue()
    arguments = "ARGUMENTS=--listen 127.0.0.1:4748\n"
    gate.settings.write_text(arguments)
    gate.systemctl("start")
    assert gate.reloads()
    gate.settings.write_text(f"{arguments}CERT=/gate.pem\nKEY=/gate.key\n")
    assert not gate.reloads()
    gate.systemctl("restart")
    assert gate.reloads()


def test_the_gate_returns_after_a_crash_and_an_upgrade(debian: Container,
                                                       gate: GateService) -> None:
    certificate = gate.issue()
    debian.shell(code_blocks(MANUAL / "gate.md", "as-a-service")[0])
    for starts, cause in enumerate((f"kill -KILL {gate.shown('MainPID')}",
                                    f"{INSTALL} --reinstall {GATE}"), 2):
        debian.shell(cause)
        gate.await_line("listening on wss:", starts)
        assert gate.certificate() == certificate


def test_the_gate_may_be_plain_and_have_a_low_port(gate: GateService) -> None:
    gate.settings.write_text("CERT=\nKEY=\nARGUMENTS=--listen :80 --behind-proxy 192.0.2.7\n")
    gate.systemctl("start")
    assert gate.await_line(r"listening on (\w+):\S+:(\d+)") == [("ws", "80")]


@pytest.mark.parametrize("settings, cause", [
    ("", "CERT in gate.conf .*/etc/posthaste-gate/gate.pem"),
    ("CERT=/gate.pem\nKEY=/authority.key", "it must contain the key of the first certificate")],
    ids=["no certificate", "wrong key"])
def test_a_gate_with_wrong_settings_is_not_started_again(debian: Container, gate: GateService,
                                                         settings: str, cause: str) -> None:
    gate.issue()
    gate.settings.write_text(f"{gate.installed}{settings}\n")
    assert debian.shell("systemctl start posthaste-gate", check=False).returncode != 0
    gate.await_line(cause)
    assert (gate.shown("ActiveState"), gate.shown("NRestarts")) == ("failed", "0")


def test_a_stopped_link_lets_its_command_finish(links: LinkServices, everything: Instance) -> None:
    with links.connection(3001) as stream:
        assert call_echo(stream, "before") == "Echo: before"
        everything.systemctl("stop --no-block")
        everything.await_line("draining 1 stream")
        assert call_echo(stream, "meanwhile") == "Echo: meanwhile"
    everything.systemctl("stop")
    assert everything.shown("Result") == "success"


def test_a_reload_of_the_link_removes_a_caller(links: LinkServices, everything: Instance) -> None:
    pid = everything.shown("MainPID")
    with links.connection(3001) as stream:
        assert call_echo(stream, "listed") == "Echo: listed"
        links.list_ids("callers.txt")
        everything.systemctl("reload")
        with pytest.raises(ConnectionResetError):
            stream.recv(1)
    assert everything.shown("MainPID") == pid


def test_a_link_keeps_its_id_over_a_crash_and_an_upgrade(
        debian: Container, links: LinkServices, everything: Instance) -> None:
    debian.shell(f"kill -KILL {everything.shown('MainPID')}")
    everything.ids(2)
    debian.shell(f"{INSTALL} --reinstall {LINK}")
    assert everything.ids(3) == 3 * (links.folder / "servers.txt").read_text().split()
    with links.connection(3001) as stream:
        assert call_echo(stream, "again") == "Echo: again"


def test_the_command_of_a_link_is_confined(links: LinkServices) -> None:
    script = "echo $GREETING; id -u; touch own; ls; ls /var/lib/posthaste-link/*/key.pem; " \
             "grep -E '^(CapBnd|NoNewPrivs|Seccomp):' /proc/self/status"
    links.start("shell",
                "expose test/shell --allow-anyone --env GREETING -- /bin/sh -s 'one word'",
                "GREETING=hi")
    caller = links.start("caller", "connect test/shell --trust-anyone --listen 3001")
    with links.connection(3001) as stream, stream.makefile() as output:
        stream.sendall(f"echo $#; {script}\n".encode())
        stream.shutdown(socket.SHUT_WR)
        count, greeting, user, *rest = output.read().splitlines()
    assert (count, greeting) == ("1", "hi")
    assert user not in ("0", caller.shown("UID"))
    assert rest == ["own", "/var/lib/posthaste-link/shell/key.pem", f"CapBnd:\t{0:016}",
                    "NoNewPrivs:\t1", "Seccomp:\t2"]


def test_the_command_of_a_link_cannot_read_its_key_or_secret(links: LinkServices) -> None:
    links.start("shell", "expose test/shell --allow-anyone -- /bin/sh")
    links.start("caller", "connect test/shell --trust-anyone --listen 3001")
    with links.connection(3001) as stream, stream.makefile() as output:
        stream.sendall(f"mv ../key.pem moved; grep -rs -e PRIVATE -e {links.secret.read_text()} "
                       f"/proc/$PPID/fd/* .. {FOLDER} /var/lib/private /run/posthaste-link "
                       "/run/credentials; echo searched\n".encode())
        assert output.readline() == "searched\n"


def test_a_second_instance_with_the_key_serves_while_the_first_drains(
        debian: Container, links: LinkServices, everything: Instance) -> None:
    successor = links.configure("next", "")
    with links.connection(3001) as session:
        assert call_echo(session, "before") == "Echo: before"
        debian.shell(code_blocks(MANUAL / "mcp.md", "as-a-service")[2])
        assert successor.ids() == everything.ids()
        everything.await_line("draining 1 stream")
        with links.connection(3001) as stream:
            assert call_echo(stream, "new") == "Echo: new"
        assert call_echo(session, "after") == "Echo: after"


def test_a_reload_of_the_link_fails_with_a_wrong_line(links: LinkServices,
                                                      everything: Instance) -> None:
    links.list_ids("callers.txt", "typo")
    assert not everything.reloads()
    assert everything.shown("ActiveState") == "active"


@pytest.mark.parametrize("file, change", [
    ("caller.conf", f"sed -i 's|--trust-anyone|--trust {FOLDER}/servers.txt|' caller.conf"),
    ("caller.secret", "printf '%064d' 1 >caller.secret"),
    ("caller.secret", "rm caller.secret"),
    ("caller.key", "posthaste-link id --key-file caller.key")],
    ids=["arguments", "secret", "no secret", "key"])
def test_a_reload_of_the_link_fails_if_a_file_needs_a_restart(
        debian: Container, links: LinkServices, file: str, change: str) -> None:
    links.list_ids("servers.txt")
    caller = links.start("caller", CALLER)
    debian.shell(f"cd {FOLDER}; printf '\\n  # a comment\\n' >>caller.conf; touch caller.secret")
    assert caller.reloads()
    debian.shell(f"cd {FOLDER}; {change}")
    assert not caller.reloads()
    assert caller.await_line(rf"{FOLDER}/(\S+) .* systemctl restart {caller.unit}") == [file]
    assert caller.shown("ActiveState") == "active"


def test_a_link_asks_the_kernel_about_its_server(debian: Container, links: LinkServices) -> None:
    web = links.start("web", "expose test/web --allow-anyone 3002")
    links.start("caller", CALLER)
    with debian.space.socket(socket.AF_INET, socket.SOCK_STREAM) as server:
        server.settimeout(60)
        server.bind(("127.0.0.1", 3002))
        server.listen()
        web.ids()
        with links.connection(3001) as stream:
            stream.sendall(b"!")
            with server.accept()[0] as first:
                assert first.recv(1) == b"!", "no probe has connected"


def test_a_link_with_wrong_settings_is_not_started_again(debian: Container,
                                                         links: LinkServices) -> None:
    wrong = links.configure("wrong", "ARGUMENTS=expose test/web 3002")
    assert debian.shell(f"systemctl start {wrong.unit}", check=False).returncode != 0
    wrong.await_line("--allow")
    assert (wrong.shown("ActiveState"), wrong.shown("NRestarts")) == ("failed", "0")
    assert wrong.key.exists()


def test_remove_stops_the_links_and_purge_deletes_their_keys(debian: Container,
                                                             links: LinkServices) -> None:
    caller = links.start("caller", CALLER)
    caller.systemctl("enable")
    debian.shell("apt-get remove --yes posthaste-link")
    assert caller.shown("ActiveState") == "inactive" and caller.key.exists()
    debian.shell("apt-get purge --yes posthaste-link")
    assert not caller.key.exists()
    assert not list(debian.root.glob("etc/systemd/system/*/posthaste-link*"))
    links.instances.clear()


def test_remove_keeps_the_data_and_purge_deletes_it(debian: Container) -> None:
    data = [debian.root / "etc/posthaste/posthaste.ini", debian.root / "var/lib/posthaste/store.db",
            debian.root / SECRET]
    debian.shell("apt-get remove --yes posthaste")
    assert debian.service("ActiveState") == "inactive"
    assert all(path.exists() for path in data)
    debian.shell("apt-get purge --yes posthaste")
    assert not any(path.parent.exists() for path in data)
