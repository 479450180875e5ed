# SPDX-License-Identifier: BSD-3-Clause
"""The secret that a router creates for [tenant default], from a file and with --listen."""
import re
import shutil
import stat

import pytest

import make_container
from lab.laboratory import ROOT, client, program
from lab.socket_routers import socket_port
from lab.timing import HANG_SECONDS
from testkit.terminal import Terminal

pytestmark = pytest.mark.product_defaults

PORT = socket_port("agents", "edge", ["127.0.0.1"])
CLUSTER = [("cluster", {"address": "127.0.0.1"}),
           socket_port("routers", "fabric", ["127.0.0.1"], udp_port=4748)]
AGENT = f"posthaste-agent --timeout {HANG_SECONDS}"


@pytest.fixture(name="secret")
def missing_secret(lab):
    (lab.folder / "state").mkdir()
    return lab.folder / "state/default.secret"


def tenant(secret, name="default"):
    return f"tenant {name}", {"secret_file": secret}


def new_router(lab, *sections, name="r"):
    return lab.router(name, [PORT, *sections], lab.namespace(name))


def admits_strangers(lab, space):
    try:
        lab.agent(space, "127.0.0.1", "127.0.0.1").register()
    except client.Refused:
        return False
    return True


def test_the_first_start_creates_a_private_secret_and_later_ones_keep_it(lab, secret):
    router = new_router(lab, tenant(secret)).start()
    text = secret.read_text()
    assert re.fullmatch(r"[0-9a-f]{64}\n", text)
    assert stat.S_IMODE(secret.stat().st_mode) == 0o600
    assert list(secret.parent.iterdir()) == [secret]
    assert not admits_strangers(lab, router.namespace)
    router.await_logged(f"created a new secret in {secret}")
    assert router.stop() == 0
    router.log.write_text("")
    router.start().await_logged(f"the secret is in {secret}; give each agent a copy")
    assert secret.read_text() == text
    assert "created" not in router.log_text() and text.strip() not in router.log_text()


def test_routers_share_a_secret_only_if_they_name_one_file(lab, secret):
    files = [secret, secret, secret, secret.with_name("other.secret")]
    routers = [new_router(lab, tenant(file), name=f"r{number}").launch()
               for number, file in enumerate(files)]
    for router in routers:
        router.await_ready()
        router.await_logged("the secret is in")
    assert sum("created a new secret" in router.log_text() for router in routers[:3]) == 1
    ids = [str(router.command("tenant")["secrets"]) for router in routers]
    assert ids[0] == ids[1] == ids[2] != ids[3]
    assert len(list(secret.parent.iterdir())) == 2


def test_check_accepts_the_missing_file_and_creates_nothing(lab, secret):
    checked = new_router(lab, tenant(secret)).run("--check")
    assert checked.returncode == 0, checked.stderr
    assert f"{secret} does not exist yet" in checked.stdout
    assert not list(secret.parent.iterdir())


@pytest.mark.parametrize("case, reason", [
    ("no directory", "state does not exist; create the directory"),
    ("cluster", "the routers of a cluster must share one"),
    ("other tenant", "No such file"), ("dangling link", "No such file"),
    ("empty file", "the file has 0 secrets")])
def test_check_and_start_refuse_alike_and_write_nothing(lab, secret, case, reason):
    if case == "no directory":
        secret.parent.rmdir()
    elif case == "dangling link":
        secret.symlink_to("unmounted.secret")
    elif case == "empty file":
        secret.touch(0o600)
    router = new_router(lab, tenant(secret, "shop" if case == "other tenant" else "default"),
                        *(CLUSTER if case == "cluster" else []))
    before = list(lab.folder.glob("state/*"))
    for options in (["--check"], []):
        refused = router.run(*options)
        assert refused.returncode == 2
        assert re.search(rf"r\.ini:\d+: \[tenant .*{reason}", refused.stderr)
    assert router.run("--elsewhere", "--check").returncode == 0
    assert list(lab.folder.glob("state/*")) == before
    assert not secret.exists() or not secret.read_text()


def test_a_reload_that_adds_the_tenant_creates_its_secret(lab, secret):
    router = new_router(lab).start()
    router.configure([PORT, tenant(secret)])
    router.command("reload")
    router.await_logged(f"created a new secret in {secret}")
    assert not admits_strangers(lab, router.namespace)


@pytest.mark.parametrize("name", ["default.secret", "mistyped.secret"])
def test_a_reload_never_replaces_a_secret_in_use(lab, secret, name):
    router = new_router(lab, tenant(secret)).start()
    secret.unlink()
    router.configure([PORT, tenant(secret.with_name(name))])
    refused = router.namespace.run(program(lab.build, "posthastectl"), "--socket", router.socket,
                                   "reload", check=False)
    assert refused.returncode != 0 and not list(secret.parent.iterdir())
    assert "restore the file" in refused.stdout + refused.stderr


@pytest.fixture(name="terminal")
def terminal_with_programs(lab):
    return Terminal(lab, "box").install()


@pytest.mark.parametrize("options, reason", [
    *((f"--listen {address}", "--secret-file FILE.*--allow-anyone") for address in (
        ":4747", "0.0.0.0:0", "[::]", "192.0.2.1", "127.0.0.1 --listen 192.0.2.1:4748",
        ":4747 --check --elsewhere")),
    ("--listen :4747 --secret-file a --allow-anyone", "cannot be combined"),
    ("--listen :4747 --secret-file ''", "needs the name of a file"),
    ("--listen :4747 --secret-file missing/a", "--secret-file /.*/missing does not exist"),
    ("--listen :4747 --secret-file .", "not a regular file"),
    ("--secret-file a router.ini", r"requires --listen.*\[tenant default]"),
    ("--allow-anyone router.ini", "requires --listen.*identity = open")])
def test_listen_must_say_who_may_register(terminal, options, reason):
    assert re.search(reason, terminal.run(f"timeout {HANG_SECONDS} posthaste {options}", status=2))


@pytest.mark.parametrize("options, admits, settings", [
    ("127.0.0.1", True, "verified certificate"),
    ("127.0.0.1 --allow-anyone", True, "identity = open"),
    (":4747 --allow-anyone", True, "identity = open"),
    ("127.0.0.1 --secret-file agents.secret", False, "identity = token, source_check = tag")])
def test_listen_admits_as_its_options_say(lab, terminal, options, admits, settings):
    assert settings in terminal.run(f"posthaste --check --listen {options}")
    assert not list(terminal.home.glob("*.secret"))
    terminal.run(f"posthaste --listen {options} &")
    assert admits_strangers(lab, terminal.space) == admits


def test_the_printed_commands_work_with_any_file_name_in_any_directory(terminal):
    name = "it's \"a\" #secret;"
    (terminal.home / "name").write_text(name)
    printed = terminal.run('umask 777; posthaste --listen :4747 --secret-file "$(<name)" &')
    assert stat.S_IMODE((terminal.home / name).stat().st_mode) == 0o600
    assert (terminal.home / name).read_text().strip() not in printed
    serve, request = re.findall(r"(?m)^    (.* --secret-file .*)", printed)
    terminal.run("umask 022; cd /")
    terminal.run(f"{serve} &")
    request = request.replace(" request ", f" --timeout {HANG_SECONDS} request ")
    assert "HELLO" in terminal.run(request)


@pytest.mark.namespaces
@pytest.mark.parametrize("mount, reason", [("ro", "Read-only file system.*mount a volume"),
                                           ("size=4k", "No space left")])
def test_a_directory_that_takes_no_file_is_named(terminal, mount, reason):
    terminal.run(f"mkdir state && mount -t tmpfs -o {mount} none state; echo >state/full", None)
    command = f"timeout {HANG_SECONDS} posthaste --listen :4747 --secret-file state/default.secret"
    for option in ("", "--check") if mount == "ro" else ("",):
        assert re.search(reason, terminal.run(f"{command} {option}", status=2))
    assert "default" not in terminal.run("ls state")


def test_the_arguments_of_the_container_need_its_secret_from_its_volume(lab, terminal):
    settings = make_container.settings_of("1")
    volume, = settings["Volumes"]
    (terminal.home / "volume").mkdir()
    terminal.run(f"posthaste {' '.join(settings['Cmd']).replace(volume, 'volume')} &")
    assert not admits_strangers(lab, terminal.space)
    shutil.copy(terminal.home / "volume/default.secret", terminal.home)
    terminal.run(f"{AGENT} --secret-file default.secret serve text/upper -- tr a-z A-Z &")
    assert "HELLO" in terminal.run(f"{AGENT} --secret-file default.secret request text/upper hello")


def test_the_packaged_file_creates_the_secret_in_the_state_directory(lab):
    router = new_router(lab)
    text = (ROOT / "tools/packaging/posthaste.ini").read_text().replace("-monitor/", "/monitor-")
    text = text.replace("/posthaste.sock", f"/{router.socket.name}", 1)
    router.ini.write_text(re.sub("/(run|var/lib)/posthaste", str(router.folder),
                                 f"{text}[system]\nrun_dir = /run/posthaste\n"))
    assert "secret of tenant default" in router.run("--check").stdout
    router.start()
    assert (router.folder / "default.secret").exists()
