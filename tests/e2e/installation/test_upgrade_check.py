# SPDX-License-Identifier: BSD-3-Clause
"""The packages' postinst scripts with the real programs, and stand-ins for systemd and dpkg.
tests/appliance/test_package.py runs them in the real packages."""
import os
import re
import sys

import pytest

from lab.gate import Authority
from lab.laboratory import ROOT, program
from lab.namespaces import run

PACKAGING = ROOT / "tools/packaging"
PROGRAMS = {"posthaste": "posthaste", "posthaste-gate": "gate/posthaste-gate",
            "posthaste-link": "link/posthaste-link"}
ROUTER_FILE = "etc/posthaste/posthaste.ini"
GATE_FILE = "etc/posthaste-gate/gate.conf"
OPEN_BY_ACCIDENT = "[port agents]\ndevice = socket\naddresses = 0.0.0.0\n"
CONNECT = "ARGUMENTS=connect mcp/files --router 192.0.2.1 --listen 3001"
# A unit runs or is enabled if the folder of that name has a file for it.
STAND_INS = {
    "systemctl": """#!/bin/bash
case $* in
    *is-active*) test -e "$HOME/active/$3" ;;
    *is-enabled*) test -e "$HOME/enabled/$3" ;;
    list-units*) ls "$HOME/active" | sed -n 's/posthaste-link@.*/& loaded active running Link/p' ;;
    show*) printf 'User=posthaste\\nSupplementaryGroups=\\n' ;;
esac""",
    "systemd-run": f"""#!{sys.executable}
import os, pathlib, shlex, subprocess, sys
given = dict(word.split("=", 2)[1:] for word in sys.argv if word.startswith("--property="))
assert all(given.values()), "an empty value would reset a list"
text = pathlib.Path(given.get("EnvironmentFile", os.devnull)).read_text()
variables = {{line.partition("=")[0]: line.partition("=")[2] for line in text.splitlines()
             if line and not line.startswith("#")}}
start = next(i for i, word in enumerate(sys.argv) if i and not word.startswith("--"))
command = [part for word in sys.argv[start:] for part in (
    shlex.split(variables[word[1:]]) if word.startswith("$") else [word])]
with open(given["StandardError"].removeprefix("append:"), "a") as errors:
    sys.exit(subprocess.call(command, stdout=subprocess.DEVNULL, stderr=errors,
                             env=os.environ | variables))""",
    "dpkg-query": '#!/bin/sh\ncat "$HOME/router-state"',
    "deb-systemd-invoke": '#!/bin/sh\necho "$2" >>"$HOME/restarted"'}
DEBHELPER = {"posthaste": "deb-systemd-invoke restart posthaste.service",
             "posthaste-gate": "deb-systemd-invoke restart posthaste-gate.service",
             "posthaste-link": ""}


class Host:
    """The scripts use the paths below `root`."""

    def __init__(self, lab):
        self.root, self.space = lab.folder / "host", lab.namespace("host")
        for folder in ("run/systemd/system", "usr/bin", "var/lib/posthaste", "active", "enabled",
                       "etc/systemd/system/multi-user.target.wants"):
            (self.root / folder).mkdir(parents=True)
        for name, text in STAND_INS.items():
            self.write(f"usr/bin/{name}", text, localise=False).chmod(0o755)
        for package, path in PROGRAMS.items():
            (self.root / "usr/bin" / package).symlink_to(program(lab.build, path).resolve())
            self.write(f"usr/share/{package}/check-restart",
                       (PACKAGING / "check-restart").read_text()).chmod(0o755)
            self.write(f"{package}.postinst", (PACKAGING / f"debian/{package}.postinst")
                       .read_text().replace("#DEBHELPER#", DEBHELPER[package]))

    def write(self, path, text, localise=True):
        if localise:
            text = re.sub(r"(?<![\w/])/(?=(etc|run|usr|var)/|{etc)", f"{self.root}/", text)
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(f"{text}\n")
        return self.root / path

    def router(self, text, state="active"):
        self.write(ROUTER_FILE, f"[system]\nrun_dir = /run/posthaste\n{text}")
        self.write(f"{state}/posthaste.service", "")

    def configure(self, package, earlier="1.5.0"):
        """The result of postinst, and the units that it has restarted."""
        restarted = self.write("restarted", "")
        done = self.space.run("env", f"HOME={self.root}", f"PATH={self.root}/usr/bin:{os.defpath}",
                              "bash", self.root / f"{package}.postinst", "configure", earlier,
                              check=False)
        assert not list(self.root.glob("run/posthaste-check*"))
        return done, restarted.read_text().split()

    def refusal(self, package):
        done, restarted = self.configure(package)
        assert (done.returncode, restarted) == (1, []), done.stderr
        assert "dpkg --configure -a" in done.stderr
        return done.stderr

    def restarts(self, package, earlier="1.5.0"):
        done, restarted = self.configure(package, earlier)
        assert (done.returncode, done.stderr) == (0, "")
        return restarted


@pytest.fixture(name="host")
def host_with_scripts(lab):
    return Host(lab)


@pytest.mark.parametrize("state, advice", [("active", "The old process keeps running"),
                                           ("enabled", "systemctl disable posthaste.service")])
def test_a_refused_router_is_restarted_only_after_the_fix(host, state, advice):
    host.router(OPEN_BY_ACCIDENT, state)
    said = host.refusal("posthaste")
    assert "A restart of posthaste.service would fail" in said and advice in said
    assert re.search(r"posthaste\.ini:\d+: .*identity = open", said)
    host.router(f"{OPEN_BY_ACCIDENT}identity = open", state)
    assert host.restarts("posthaste") == ["posthaste.service"]


def test_the_packaged_file_passes_before_its_secret_exists(host):
    host.router((PACKAGING / "posthaste.ini").read_text().replace("-monitor/", "/monitor-"))
    assert host.restarts("posthaste") == ["posthaste.service"]
    assert not list(host.root.glob("var/lib/posthaste/*"))


def test_only_a_running_router_is_checked_against_the_machine(host):
    nic = "[port agents]\ndevice = ffff:ff:1f.7\naddresses = 10.1.0.1/24\nidentity = open"
    host.router(nic, "enabled")
    assert host.restarts("posthaste"), "its start would bind the NIC"
    host.router(nic, "active")
    assert "ffff:ff:1f.7" in host.refusal("posthaste")


@pytest.mark.parametrize("package", PROGRAMS)
def test_the_settings_of_unused_services_fail_no_upgrade(host, package):
    for file in (ROUTER_FILE, GATE_FILE, "etc/posthaste-link/example.conf"):
        host.write(file, "ARGUMENTS=--wrong")
    host.restarts(package)


def test_nothing_is_checked_at_the_first_installation_or_without_systemd(host):
    host.router(OPEN_BY_ACCIDENT)
    host.restarts("posthaste", earlier="")
    (host.root / "run/systemd/system").rmdir()
    host.restarts("posthaste")


def test_a_refused_gate_is_restarted_only_after_the_fix(host):
    certificate = Authority(host.root).issue()
    files = f"CERT={certificate.file}\nKEY={certificate.key}\nARGUMENTS=--listen :4748"
    host.write("active/posthaste-gate.service", "")
    for settings, reason in ((f"{files} --close-revoked", "--close-revoked"),
                             (f"{files}\nKEY=/missing.key", "/missing.key")):
        host.write(GATE_FILE, settings, localise=False)
        said = host.refusal("posthaste-gate")
        assert "A restart of posthaste-gate.service would fail" in said and reason in said
    for settings in (files, "CERT=\nKEY=\nARGUMENTS=--listen 127.0.0.1:4748"):
        host.write(GATE_FILE, settings, localise=False)
        assert host.restarts("posthaste-gate") == ["posthaste-gate.service"]


def test_each_running_or_enabled_link_is_checked(host):
    wants = "etc/systemd/system/multi-user.target.wants"
    for name, folders in (("running", ["active"]), ("enabled", [wants]), ("unused", []),
                          ("both", ["active", wants])):
        host.write(f"etc/posthaste-link/{name}.conf", CONNECT)
        for folder in folders:
            host.write(f"{folder}/posthaste-link@{name}.service", "")
    said = host.refusal("posthaste-link")
    assert re.findall(r"posthaste-link@(\w+).service would fail", said) == [
        "both", "enabled", "running"]
    assert "--trust-anyone" in said
    for name in ("both", "running"):
        host.write(f"etc/posthaste-link/{name}.conf", f"{CONNECT} --trust-anyone")
    (host.root / "etc/posthaste-link/enabled.conf").unlink()
    assert "enabled.conf does not exist" in host.refusal("posthaste-link")
    (host.root / wants / "posthaste-link@enabled.service").unlink()
    assert host.restarts("posthaste-link") == ["posthaste-link@*.service"]


@pytest.mark.parametrize("package, unit, file, settings", [
    ("posthaste-gate", "posthaste-gate", GATE_FILE, "ARGUMENTS=--listen 127.0.0.1:4748"),
    ("posthaste-link", "posthaste-link@a", "etc/posthaste-link/a.conf",
     f"{CONNECT} --trust-anyone")], ids=["gate", "link"])
def test_gates_and_links_wait_for_the_router_of_their_host(host, package, unit, file, settings):
    host.write(file, settings)
    host.write(f"active/{unit}.service", "")
    host.router(OPEN_BY_ACCIDENT)
    host.write("router-state", "half-configured")
    assert f"{package} is not restarted before this host's router" in host.refusal(package)
    host.write("router-state", "installed")
    assert host.restarts(package)


def test_the_packages_install_the_check_and_stop_nothing_before_it():
    rules = (PACKAGING / "debian/rules").read_text()
    assert f"for name in {' '.join(PROGRAMS)};" in rules
    assert not re.search("--no-restart-after-upgrade|--stop-on-upgrade", rules)
    run("bash", "-n", PACKAGING / "check-restart")
