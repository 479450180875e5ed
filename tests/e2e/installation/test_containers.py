# SPDX-License-Identifier: BSD-3-Clause
"""The files of configs/containers, and routers that live as in containers: with an address that
they get at the start, and seeds that are host names. No container engine runs here; for that, see
tests/appliance/test_container.py."""
import base64
import os
import re
import signal

import pytest
import yaml

from lab.gate import Authority
from lab.laboratory import ROOT, client, program
from lab.namespaces import link, run, wait_until
from lab.timing import HANG_SECONDS

EXAMPLES = ROOT / "configs/containers"
# Arguments: the host name, the folder of the site, ro or rw, and the command.
ENTER = """printf %s "$1" >/proc/sys/kernel/hostname
mount --bind "$2/hosts" /etc/hosts
mount --bind "$2/nsswitch.conf" /etc/nsswitch.conf
mount -t tmpfs none /run
mkdir /run/secrets
mount --bind -o "$3" "$2/secrets" /run/secrets
shift 3
exec "$@"
"""


def ini_of(example):
    if example == "compose":
        return (EXAMPLES / "router.ini").read_text()
    objects = yaml.safe_load_all((EXAMPLES / "kubernetes.yaml").read_text())
    return next(one for one in objects if one["kind"] == "ConfigMap")["data"]["router.ini"]


class Box:
    """A network namespace with a host name, a hosts file and secrets, as a container has them."""

    def __init__(self, site, name):
        self.site, self.name, self.secrets = site, name, "ro"
        self.space = site.lab.namespace(name)

    def command(self, *command):
        return self.space.command("unshare", "--uts", "sh", "-ec", ENTER, "sh", self.name,
                                  self.site.lab.folder, self.secrets, *command)

    def move(self, address):
        self.space.ip("address", "flush", "dev", "eth0")
        self.space.address("eth0", f"{address}/24")


class Boxes:
    """Routers with the file of compose.yaml, on one bridge. Agents run beside the bridge."""

    def __init__(self, lab):
        self.lab = lab
        self.host = lab.namespace("host")
        self.host.ip("link", "add", "bridge0", "up", "type", "bridge")
        self.host.address("bridge0", "10.89.0.1/24")
        (lab.folder / "nsswitch.conf").write_text("hosts: files\n")
        (lab.folder / "secrets").mkdir()
        for name in ("keyring", "default.secret"):
            (lab.folder / "secrets" / name).write_bytes(base64.b64encode(os.urandom(32)))
            (lab.folder / "secrets" / name).chmod(0o644)
        self.publish()

    def publish(self, **addresses):
        (self.lab.folder / "hosts").write_text(
            "".join(f"{address} {name}\n" for name, address in addresses.items()))

    def router(self, name, address=None, admits_anyone=True):
        """The agents of `agent()` have no secret."""
        box = Box(self, name)
        link(box.space, "eth0", self.host, name)
        self.host.ip("link", "set", name, "master", "bridge0")
        if address:
            box.move(address)
        router = self.lab.router(name, [], box)
        text = ini_of("compose").replace("/var/lib/posthaste", str(router.folder))
        if admits_anyone:
            text = text.replace("role = edge\n", "role = edge\nidentity = open\n")
        router.ini.write_text(f"[system]\nrun_dir = {router.folder}\ndrain_ms = 300\n"
                              f"[admin]\nsocket = {router.socket}\n{text}")
        return router

    def agent(self, router_address):
        made = self.lab.agent(self.host, "10.89.0.1", router_address)
        made.register(lease_ms=600_000)
        return made


def await_linked(router, **addresses):
    def linked():
        return {row["name"]: row["address"].partition(":")[0]
                for row in router.command("show", "peers")["peers"] if row["session"]}
    wait_until(lambda: linked() == addresses, 60.0, lambda: f"{addresses}, not {linked()}", 0.05)


def await_delivery(sender, receiver):
    def arrives():
        sender.send(receiver.id, b"hello")
        message = client.Agent.receive(receiver, 0.2)
        return message is not None and message.payload == b"hello"
    wait_until(arrives, what="a message arrives at the other router")


@pytest.mark.parametrize("example", ["compose", "kubernetes"])
def test_the_file_of_an_example_is_valid(build, tmp_path, example):
    (tmp_path / "router.ini").write_text(ini_of(example))
    checked = run(program(build, "posthaste"), "--check", tmp_path / "router.ini", "--elsewhere")
    assert ": ok" in checked.stdout and checked.stderr == ""
    assert "secret of tenant default (identity = token, source_check = tag)" in checked.stdout


def test_the_examples_mount_what_their_files_name():
    compose = yaml.safe_load((EXAMPLES / "compose.yaml").read_text())
    assert f"seeds = {', '.join(compose['services'])}\n" in ini_of("compose")
    for name, service in compose["services"].items():
        assert service["hostname"] == name
        assert f"./router.ini:{service['command'][0]}:ro" in service["volumes"]
        assert service["secrets"] == list(compose["secrets"]) == re.findall(
            r"= /run/secrets/(.*)", ini_of("compose"))
    *_, routers = yaml.safe_load_all((EXAMPLES / "kubernetes.yaml").read_text())
    container, = routers["spec"]["template"]["spec"]["containers"]
    mounts = {mount["name"]: mount["mountPath"] for mount in container["volumeMounts"]}
    assert container["args"] == [f"{mounts['config']}/router.ini"]
    for line in (f"seeds = {routers['spec']['serviceName']}",
                 f"keyring = {mounts['keyring']}/keyring", f"path = {mounts['store']}/store.db",
                 f"secret_file = {mounts['tenants']}/default"):
        assert f"{line}\n" in ini_of("kubernetes")


def test_the_gates_of_the_examples_have_valid_options_and_find_their_routers(build, tmp_path):
    in_compose = yaml.safe_load((EXAMPLES / "compose-gate.yaml").read_text())["services"]["gate"]
    routers = yaml.safe_load((EXAMPLES / "compose.yaml").read_text())["services"]
    assert in_compose["command"][0].removeprefix("--router=") in routers
    *_, gates = yaml.safe_load_all((EXAMPLES / "kubernetes-gate.yaml").read_text())
    in_pod, = gates["spec"]["template"]["spec"]["containers"]
    assert in_pod["args"][0] in (
        f"--router={one['metadata']['name']}"
        for one in yaml.safe_load_all((EXAMPLES / "kubernetes.yaml").read_text()))

    certificate = Authority(tmp_path).issue()
    (tmp_path / "tls.crt").symlink_to(certificate.file)
    (tmp_path / "tls.key").symlink_to(certificate.key)
    for words, mount in ((in_compose["command"], in_compose["volumes"][0].split(":")[1]),
                         (in_pod["args"], in_pod["volumeMounts"][0]["mountPath"])):
        checked = run(program(build, "gate/posthaste-gate"), "--check",
                      *(word.replace(mount, str(tmp_path)) for word in words), check=False)
        assert (checked.returncode, checked.stderr) == (0, "")


@pytest.mark.slow
def test_routers_meet_when_their_names_resolve_and_again_at_a_new_address(lab):
    site = Boxes(lab)
    one, two = site.router("router1", "10.89.0.11"), site.router("router2", "10.89.0.12")
    one.launch()
    two.start()
    one.await_ready()
    one.await_logged("no cluster seed is responding (router1: ")
    assert "router_alone" in [found["code"] for found in one.command("check")["findings"]]

    site.publish(router1="10.89.0.11", router2="10.89.0.12")
    await_linked(one, router2="10.89.0.12")
    await_delivery(site.agent("10.89.0.11"), site.agent("10.89.0.12"))

    two.signal(signal.SIGKILL)
    two.wait()
    two.namespace.move("10.89.0.22")
    two.start()
    await_linked(one, router2="10.89.0.22")
    await_linked(two, router1="10.89.0.11")
    await_delivery(site.agent("10.89.0.11"), site.agent("10.89.0.22"))
    for router in (one, two):
        assert "[cluster] node" not in router.log_text(), "it is no conflict of names"


@pytest.mark.slow
def test_the_secret_of_the_compose_file_works_at_each_router_and_strangers_are_refused(lab):
    site = Boxes(lab)
    site.publish(router1="10.89.0.11")
    one, two = (site.router(f"router{n}", f"10.89.0.1{n}", admits_anyone=False).start()
                for n in (1, 2))
    await_linked(one, router2="10.89.0.12")
    with pytest.raises(client.Refused):
        site.agent("10.89.0.11")
    agent = ("env", f"PYTHONPATH={ROOT}/tools/client", "python3", "-m", "posthaste",
             "--secret-file=/run/secrets/default.secret", f"--timeout={HANG_SECONDS}")
    lab.spawn(two.namespace.command(*agent, "serve", "text/upper", "--", "tr", "a-z", "A-Z"), None)
    wait_until(lambda: "text/upper" in str(one.command("show", "capabilities")), what="the offer")
    assert run(*one.namespace.command(*agent, "request", "text/upper", "hello")).stdout == "HELLO"


def test_a_router_without_an_address_says_so(lab):
    refused = Boxes(lab).router("router1").run()
    assert refused.returncode != 0
    assert "[cluster] address: no interface that is up has such an address" in refused.stderr


def test_only_a_read_only_secret_may_be_open_to_others(lab):
    router = Boxes(lab).router("router1", "10.89.0.11")
    assert router.run("--check").returncode == 0
    router.namespace.secrets = "rw"
    assert "other users have access to the file" in router.run("--check").stderr


def edit(router, old, new):
    router.ini.write_text(router.ini.read_text().replace(old, new))


@pytest.mark.slow
def test_a_running_router_follows_its_address(lab):
    site = Boxes(lab)
    site.publish(router1="10.89.0.11")
    one, two = (site.router(f"router{n}", f"10.89.0.1{n}").start() for n in (1, 2))
    await_linked(one, router2="10.89.0.12")
    two.namespace.move("10.89.0.22")
    await_linked(one, router2="10.89.0.22")
    await_delivery(site.agent("10.89.0.11"), site.agent("10.89.0.22"))
    assert two.stop() == 0


@pytest.mark.slow
def test_a_seed_counts_as_live_by_its_name_and_behind_an_alias(lab):
    site = Boxes(lab)
    site.publish(router1="10.89.0.11")
    routers = [site.router(f"router{n}", f"10.89.0.1{n}") for n in (1, 2, 3, 4)]
    aliased, stranded = routers[2:]
    aliased.namespace.space.run("nft", "table ip alias { chain a { type nat hook output priority "
                                "-100; ip daddr 10.89.0.99 dnat to 10.89.0.11; }; }")
    edit(aliased, "router1, router2, router3", "10.89.0.99")
    edit(stranded, "router1, router2, router3", "retired")
    for router in routers:
        router.start()
    stranded.command("cluster", "join", seed="10.89.0.11")
    wait_until(lambda: "no_live_seed" in stranded.findings(), 60.0, "the warning", 0.5)
    for router in routers[:3]:
        assert not {"no_live_seed", "router_alone"} & set(router.findings())
    site.publish(retired="10.89.0.12")
    wait_until(lambda: "no_live_seed" not in stranded.findings(), 60.0, "its end", 0.5)


@pytest.mark.slow
def test_routers_meet_through_published_ports(lab):
    """The host publishes them under other numbers, and masquerades with random ports."""
    site, routers = Boxes(lab), []
    site.host.sysctl(net__ipv4__ip_forward=1)
    site.host.address("lo", "192.0.2.1/32")
    for n in (1, 2):
        site.host.address("bridge0", f"10.89.{n}.1/24")
        router = site.router(f"router{n}", f"10.89.{n}.2")
        for network in ("192.0.2.1", "10.89.0.1"):
            router.namespace.space.ip("route", "add", network, "via", f"10.89.{n}.1")
        rules = "".join(f"meta l4proto {{ tcp, udp }} th dport {n}{port} ip daddr 192.0.2.1 "
                        f"dnat to 10.89.{n}.2:{port}; " for port in (7946, 7947, 4748))
        site.host.run("nft", f"table ip r{n} {{ chain a {{ type nat hook prerouting priority -100; "
                      f"{rules}}}; chain b {{ type nat hook postrouting priority 100; "
                      "ct status dnat masquerade random; }; }")
        edit(router, "seeds = router1, router2, router3",
             f"seeds = 192.0.2.1:17946, 192.0.2.1:27946\nannounce = 192.0.2.1:{n}7946\n"
             f"announce_route_port = {n}7947\nannounce_fabric = 192.0.2.1:{n}4748")
        routers.append(router.start())
    await_linked(routers[0], router2="192.0.2.1")
    first, second = site.agent("10.89.1.2"), site.agent("10.89.2.2")
    await_delivery(first, second)
    await_delivery(second, first)
    wait_until(lambda: not any(router.findings() for router in routers),
               what=lambda: f"health, not {[router.findings() for router in routers]}")


def test_a_router_has_its_host_s_name_unless_its_store_has_another(lab):
    router = Boxes(lab).router("router1", "10.89.0.11")
    edit(router, "address = auto", "address = 10.89.0.11")
    for host in ("router1", "renamed"):
        router.namespace.name = host
        assert router.start().command("show", "version")["node"] == "router1"
        assert router.stop() == 0


def test_no_router_gets_the_default_name_from_its_host_or_its_store(lab):
    """It has first run in a cluster under that name, with an agent."""
    site = Boxes(lab)
    router = site.router("router1", "10.89.0.11")
    router.namespace.name = "app_01"
    edit(router, "address = auto", "address = 10.89.0.11\nnode = posthaste")
    edit(router, "seeds = router1, router2, router3", "")
    router.start()
    site.agent("10.89.0.11")
    assert router.stop() == 0
    edit(router, "node = posthaste", "")
    assert router.start().command("show", "version")["node"] == "app-01"
    assert len(router.agents()) == 1
