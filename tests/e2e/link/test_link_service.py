# SPDX-License-Identifier: BSD-3-Clause
"""How posthaste-link@.service passes keys and secrets to the link, and hides them from commands.

These tests run the unit's lines without systemd. tests/appliance runs the real service."""
import os
import re
import shlex
import subprocess

import pytest

from lab.laboratory import ROOT
from lab.link import Link, await_offers, link_program
from testkit.gate_ends import GateHost
from testkit.link_ends import NAME, Host

pytestmark = pytest.mark.real_root

PACKAGING = ROOT / "tools/packaging"
UNIT = (PACKAGING / "debian/posthaste-link@.service").read_text()
SECRET = 32 * "s"


class Instance:
    """The installed paths lie below `root`. The service's user is root without capabilities."""

    def __init__(self, lab, space):
        self.lab, self.space, self.root = lab, space, lab.folder / "root"
        for folder in ("etc/posthaste-link", "usr/bin", "usr/share/posthaste-link",
                       "run/posthaste-link/files", "var/lib/posthaste-link/files"):
            (self.root / folder).mkdir(parents=True)
        (self.root / "usr/bin/posthaste-link").symlink_to(link_program(lab.build))
        for name in ("copy-key", "start", "track-settings"):
            script = self.root / "usr/share/posthaste-link" / name
            script.write_text(self.moved((PACKAGING / "link" / name).read_text()))
            script.chmod(0o755)
        self.save("conf", "")

    def moved(self, text):
        return re.sub(r"/(etc|run|var/lib|usr/bin|usr/share)/posthaste-link",
                      lambda path: f"{self.root}{path[0]}", text).replace(
                          "PATH=", f"PATH={self.root}/usr/bin:")

    def settings(self, key):
        return [shlex.split(self.moved(line.replace("%i", "files")))
                for line in re.findall(rf"^{key}=\+?(.*)", UNIT, flags=re.M)]

    def save(self, kind, text):
        file = self.root / f"etc/posthaste-link/files.{kind}"
        file.touch(0o600)
        file.write_text(text)

    def start(self, *words, **options):
        for step in self.settings("ExecStartPre"):
            self.space.run(*step)
        paths = [path.lstrip("-") for line in self.settings("InaccessiblePaths") for path in line]
        hide = "".join(f"mount --bind /dev/null {shlex.quote(path)}; "
                       for path in paths if os.path.exists(path))
        (start, name, _), = self.settings("ExecStart")
        return Link(self.lab, name, *words, binary=start, space=self.space, **options,
                    prefix=["unshare", "--mount", "sh", "-ec", f'{hide}exec "$@"', "sh",
                            "setpriv", "--bounding-set=-all"])

    def reloads(self):
        compare, = (step for step in self.settings("ExecReload") if "compare" in step)
        return self.space.run(*compare, check=False).returncode == 0


@pytest.fixture(name="site")
def host_with_a_tenant(lab):
    secret = lab.folder / "team.secret"
    secret.touch(0o600)
    secret.write_text(SECRET)
    return GateHost(lab, [("tenant team", {"secret_file": secret})], identity="token",
                    source_check="tag")


@pytest.fixture(name="host")
def host_for_other_links(lab, site):
    return Host(lab, site.space, "--secret-file", lab.folder / "team.secret", router=site.router)


@pytest.fixture(name="instance")
def instance_with_the_secret(lab, host):
    instance = Instance(lab, host.space)
    instance.save("secret", SECRET)
    return instance


def test_the_unit_has_no_credentials_that_commands_could_read():
    assert not re.search(r"^\w*Credential\w*=", UNIT, flags=re.M)


@pytest.mark.parametrize("through_gate", [False, True], ids=["udp", "gate"])
def test_a_command_finds_no_key_or_secret_even_after_a_new_registration(site, host, instance,
                                                                        through_gate):
    words = []
    if through_gate:
        own = site.authority.issue("client")
        instance.save("tls", own.file.read_text() + own.key.read_text())
        words = ["--router", site.gate("--client-ca", site.authority.file).url,
                 "--ca-file", site.authority.file]
    provider = instance.start(*words, "expose", NAME, "--allow-anyone", "--", "sh",
                              env=site.environment()).offering()
    search = (f"cd '{instance.root}'; grep -Rls -e PRIVATE -e {SECRET} etc run var "
              "/proc/$PPID/fd /proc/$PPID/environ /proc/$$/environ /dev/fd/[3-9] /dev/fd/??; "
              "echo searched\n").encode()
    await_offers(host.router)
    assert host.call(data=search)[:2] == (0, b"searched\n")
    host.router.kill()
    host.router.start()
    assert host.call("--timeout", 60, data=search)[:2] == (0, b"searched\n")
    assert not provider.lines("/dev/fd")


def test_a_changed_secret_or_certificate_needs_a_restart(instance):
    instance.start("expose", NAME, "--allow-anyone", "--", "cat").offering()
    assert instance.reloads()
    instance.save("secret", 32 * "n")
    assert not instance.reloads()
    instance.save("secret", SECRET)
    instance.save("tls", "new")
    assert not instance.reloads()


def test_connect_does_not_send_the_key_as_its_standard_input(host, instance):
    host.expose("--", "cat")
    caller = instance.start("connect", NAME, stdout=subprocess.PIPE)
    assert (caller.wait(), caller.process.stdout.read()) == (0, b"")
