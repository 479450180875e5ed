# SPDX-License-Identifier: BSD-3-Clause
"""Every example in configs/ is started as it stands; only its run_dir is the test's own."""
import configparser
import ipaddress
import os
import pathlib
import re
import shutil
import socket
import uuid

import pytest
from scapy.layers.inet import IP, UDP
from scapy.utils import rdpcap

from lab import quickstart_pcap
from lab.laboratory import ROOT, program
from lab.namespaces import link, run, wait_until
from lab.router import Router
from lab.timing import HANG_SECONDS
from testkit.page import MANUAL
from testkit.users import PLAIN_USER

CONFIGS = pathlib.Path(__file__).resolve().parents[3] / "configs"
EXAMPLES = sorted(path.stem for path in CONFIGS.glob("*.ini"))
RUN_DIR = "/run/posthaste"
AF_XDP = 44  # Linux
ENVIRONMENT = {"PATH": os.defpath}


class Example(Router):
    """A router that runs an example."""

    def __init__(self, lab, name, namespace=None):
        super().__init__(program(lab.build, "posthaste"), name, lab.folder, [], namespace,
                         lends=name in ("af_xdp", "tap", "virtio_user"))
        text = (CONFIGS / f"{name}.ini").read_text(encoding="utf-8")
        assert f"run_dir = {RUN_DIR}\n" in text or name == "pcap"
        self.ini.write_text(text.replace(RUN_DIR, str(lab.folder)), encoding="utf-8")
        lab.routers.append(self)


def quiet(space):
    """A namespace whose kernel says nothing by itself."""
    space.disable_ipv6()
    return space


def edge(lab, space, interface, name, address):
    """A host behind `interface` of `space`."""
    host = lab.namespace(name)
    link(host, "eth0", space, interface)
    host.address("eth0", address)
    return host


def exchange(lab, ends):
    """Registers an agent for each (host, address, gateway, id); a message each way arrives."""
    agents = []
    for host, address, gateway, agent in ends:
        agents.append(lab.agent(host, address, gateway, agent))
        agents[-1].register()
    for sender, receiver in (agents, agents[::-1]):
        sender.send(receiver.id, b"as it stands")
        message = receiver.receive(HANG_SECONDS)
        assert message and message.payload == b"as it stands"


@pytest.mark.parametrize("name", EXAMPLES)
def test_an_example_is_valid(lab, name):
    checked = Example(lab, name).run("--elsewhere", "--check")
    lab.routers.clear()
    assert checked.returncode == 0, checked.stderr


def test_every_driver_has_its_example():
    text = "".join(path.read_text(encoding="utf-8") for path in CONFIGS.glob("*.ini"))
    for device in ("net_af_packet0", "net_af_xdp0", "net_pcap0", "net_ring0", "net_memif0",
                   "net_vhost0", "net_virtio_user0", "net_tap0", "net_null0", "0000:03:00.0"):
        assert f"device = {device}" in text


@pytest.mark.parametrize("name", [
    "af_packet", pytest.param("af_xdp", marks=pytest.mark.real_root)])
def test_a_kernel_interface(lab, name):
    if name == "af_xdp":
        try:
            socket.socket(AF_XDP, socket.SOCK_RAW).close()
        except OSError as error:
            pytest.skip(f"this kernel has no AF_XDP sockets: {error.strerror}")
    space = quiet(lab.namespace("box"))
    host = edge(lab, space, "edge0", "host", "10.1.0.2/24")
    router = Example(lab, name, space).start()
    assert router.ports()["edge"]["link"]
    exchange(lab, [(host, "10.1.0.2", "10.1.0.1", uuid.uuid4()) for _ in range(2)])


def test_a_shared_address(lab):
    space = quiet(lab.namespace("box"))
    host = edge(lab, space, "edge0", "host", "10.1.0.50/24")
    router = Example(lab, "shared-address", space).start()
    wait_until(lambda: router.command("show", "shared-addresses")[0]["state"] == "master",
               what="the address is served")
    exchange(lab, [(host, "10.1.0.50", "10.1.0.1", uuid.uuid4()) for _ in range(2)])


def test_a_socket(lab):
    space = lab.namespace("box")
    Example(lab, "socket", space).start()
    exchange(lab, [(space, "127.0.0.1", "127.0.0.1", uuid.uuid4()) for _ in range(2)])


def test_tap(lab):
    space = quiet(lab.namespace("box"))
    router = Example(lab, "tap", space).start()
    assert router.ports()["edge"]["link"]
    space.address("edge0", "10.1.0.2/24")
    exchange(lab, [(space, "10.1.0.2", "10.1.0.1", uuid.uuid4()) for _ in range(2)])


def test_the_input_of_the_pcap_example_is_current():
    shipped = ROOT / quickstart_pcap.EXAMPLE_INPUT
    if os.environ.get("POSTHASTE_WRITE_GOLDEN"):
        shipped.write_bytes(quickstart_pcap.example_capture())
    assert shipped.read_bytes() == quickstart_pcap.example_capture(), (
        "write it again with POSTHASTE_WRITE_GOLDEN=1")


@pytest.fixture(name="clone")
def clone_of_a_plain_user(lab):
    """What the pcap example needs of a checkout after the quickstart."""
    clone = lab.folder / "clone"
    shutil.copytree(CONFIGS, clone / "configs")
    shutil.copy(ROOT / ".gitignore", clone)
    (clone / "build-release/controlplane").mkdir(parents=True)
    shutil.copy(program(lab.build, "posthaste"), clone / "build-release/controlplane")
    if PLAIN_USER:
        run("chown", "-R", "{user}:{group}".format(**PLAIN_USER), lab.folder)
    for command in ("init", "add ."):
        run("git", *command.split(), cwd=clone, env=ENVIRONMENT, **PLAIN_USER)
    return clone


def run_the_pcap_command(clone, user):
    text = (CONFIGS / "pcap.ini").read_text(encoding="utf-8")
    command, = re.findall(r"^#   (.*)", text, re.MULTILINE)
    run("sh", "-c", command, cwd=clone, env=ENVIRONMENT, timeout=HANG_SECONDS, **user)


@pytest.mark.parametrize("user", [pytest.param(PLAIN_USER, id="plain user"),
                                  pytest.param({}, id="root", marks=pytest.mark.root)])
@pytest.mark.real_root
def test_the_pcap_command_runs_twice_and_git_shows_no_file(clone, user):
    for _ in range(2):
        run_the_pcap_command(clone, user)
    assert (clone / "out.pcap").exists()
    assert not run("git", "ls-files", "--others", "--modified", "--exclude-standard", cwd=clone,
                   env=ENVIRONMENT, **PLAIN_USER).stdout


@pytest.mark.smoke
@pytest.mark.timed  # the router ends if its worker does not run for 200 ms
@pytest.mark.real_root
def test_the_pcap_command_forwards_every_message(clone):
    run_the_pcap_command(clone, PLAIN_USER)
    assert not quickstart_pcap.judge_example(clone / "out.pcap")


def test_pcap(lab):
    assert not quickstart_pcap.forward_example(lab)
    folder = lab.routers[0].folder
    sent = [packet for packet in rdpcap(str(folder / "out.pcap")) if UDP in packet]
    assert [(packet.dst, packet[IP].dst) for packet in sent] == 16 * [
        ("02:00:00:00:00:02", "10.1.0.2"), ("02:00:00:00:00:04", "10.1.0.4")]
    assert bytes(sent[0][UDP].payload).endswith(b"message 0 ")


def test_ring(lab):
    router = Example(lab, "ring").start()
    assert router.ports()["loop"]["up"]


def test_null(lab):
    router = Example(lab, "null").start()
    wait_until(lambda: router.ports()["flood"]["dropped"] > 10_000, what="frames are dropped")
    assert router.stop() == 0


@pytest.mark.parametrize("name, port", [("memif", "fabric"), ("vhost", "guest"),
                                        ("virtio_user", "host")])
def test_a_port_with_a_peer_starts_without_it(lab, name, port):
    router = Example(lab, name).start()
    assert not router.ports()[port]["link"]
    assert not router.ports()[port]["up"]


@pytest.mark.parametrize("first, second", [("vhost", "virtio_user"), ("virtio_user", "vhost")])
def test_vhost_and_virtio_user_find_each_other_in_either_order(lab, first, second):
    routers = [Example(lab, name).start() for name in (first, second)]
    for router in routers:
        wait_until(lambda ports=router.ports: all(port["up"] for port in ports().values()),
                   what=f"{router.name} has its peer")
    for router in routers:
        assert router.stop() == 0
    lab.routers.clear()


def test_two_routers(lab):
    spaces = {name: quiet(lab.namespace(name)) for name in ("a", "b")}
    link(spaces["a"], "fabric", spaces["b"], "fabric")
    ids = {"a": uuid.UUID("11111111-1111-4111-8111-111111111111"),
           "b": uuid.UUID("22222222-2222-4222-8222-222222222222")}
    ends = []
    for site, (name, space) in enumerate(spaces.items(), 1):
        host = edge(lab, space, "edge", f"host-{name}", f"10.{site}.0.2/24")
        ends.append((host, f"10.{site}.0.2", f"10.{site}.0.1", ids[name]))
        Example(lab, f"router-{name}", space).start()
    exchange(lab, ends)


@pytest.mark.slow
def test_two_routers_of_a_cluster(lab):
    spaces = {name: quiet(lab.namespace(name)) for name in ("a", "b")}
    link(spaces["a"], "fabric", spaces["b"], "fabric")
    link(spaces["a"], "management", spaces["b"], "management")
    routers = []
    for site, (name, space) in enumerate(spaces.items(), 1):
        space.address("management", f"192.168.10.{site}/24")
        edge(lab, space, "edge", f"host-{name}", f"10.{site}.0.2/24")
        routers.append(Example(lab, f"cluster-{name}", space).start())
    for router in routers:
        wait_until(lambda command=router.command: any(
            peer["session"] for peer in command("show", "peers")["peers"]),
            what=f"{router.name} has its peer")
    checked = routers[0].command("cluster", "check", wait=int(HANG_SECONDS))
    assert checked["result"] == "equal"
    assert [peer["router"] for peer in checked["peers"]] == ["cluster-b"]
    wait_until(lambda: "up    cluster-b" in routers[0].command("show", "topology")["text"],
               what="the path to cluster-b")


def test_the_production_example_holds_what_it_plans():
    """A million agents with four capabilities each, all lists different, on 50 000 hosts."""
    agents, hosts = 1_000_000, 50_000
    ini = configparser.ConfigParser()
    ini.read(CONFIGS / "production.ini", encoding="utf-8")
    for section, key, used in [("agents", "agents_max", agents),
                               ("capabilities", "providers_max", 4 * agents),
                               ("cluster", "claims_max", 2 * agents),
                               ("neighbours", "neighbours_max", hosts)]:
        assert used < 0.8 * ini.getint(section, key), f"check would warn of {key}"
    # All agents may be at other routers, which get three quarters.
    assert 4 * agents <= 0.75 * ini.getint("capabilities", "providers_max")
    assert ipaddress.ip_interface(ini["port agents"]["addresses"]).network.num_addresses > hosts


def test_the_manuals_memory_figures_are_those_of_check(build, tmp_path):
    """Follows the advice of the appliance page for each row of its table."""
    page, ini = (MANUAL / "appliance.md").read_text("utf-8"), tmp_path / "sized.ini"
    derived = re.findall(r"`(\w+)`", re.search(r"\*\*and delete (.*?)\*\*", page, re.S)[1])
    rows = re.findall(r"^\| [\d,]+( \(file unchanged\))? \| ([\d,]+) \| ([\d,]+) MB", page, re.M)
    assert len(rows) == 3
    release, percent = re.search(r"DPDK ([\d.]+) \(Debian.* up to (\d+)% more", page).groups()
    is_that_release = run("pkg-config", "--modversion", "libdpdk").stdout.startswith(release)
    excess = 0.01 if is_that_release else int(percent) / 100
    for unchanged, agents_max, megabytes in rows:
        text = (CONFIGS / "production.ini").read_text("utf-8")
        if not unchanged:
            text = re.sub(r"(?m)^(agents_max = ).*", rf"\g<1>{agents_max.replace(',', '')}", text)
            text = re.sub(rf"(?m)^({'|'.join(derived)}) = .*", "", text)
        ini.write_text(text, "utf-8")
        printed = run(program(build, "posthaste"), "--check", ini, "--elsewhere").stdout
        total = int(re.search(r"total +(\d+) MB", printed)[1])
        assert -0.01 <= total / int(megabytes.replace(",", "")) - 1 <= excess, agents_max


@pytest.mark.parametrize("name", ["bare-metal", "production"])
def test_the_examples_for_nics_require_a_secret_and_tags(lab, name):
    checked = Example(lab, name).run("--elsewhere", "--check")
    lab.routers.clear()
    assert "identity = token, source_check = tag" in checked.stdout
    assert "keyring = off" not in checked.stdout and "@anyone" not in checked.stdout
