# SPDX-License-Identifier: BSD-3-Clause
"""A disk in a machine that QEMU emulates in software, with a shell on its serial console."""
from __future__ import annotations

import pathlib
import socket
import subprocess

from appliance.messages import await_forwarding
from lab import clock
from lab.namespaces import Namespace, wait_until
from vm.cards import Card
from vm.machine import Console, Monitor

LIFETIME_SECONDS = 1800
BOOT_SECONDS = 600
ANSWER_SECONDS = 180
SSH_PORT = 2222  # on the loopback interface of the machine's namespace
EDGE = Card("edge", "e1000e,romfile=", 4)
MANAGEMENT_CARD = "0000:00:03.0"
UEFI = ("-bios", "/usr/share/ovmf/OVMF.fd")
IOMMU = ("-device", "intel-iommu,intremap=on")
# Two further cards, with a cable between them.
LOOP = (Card("left", "e1000e,romfile=", 5), Card("right", "e1000e,romfile=", 6))
LOOP_OPTIONS = [word for card in LOOP for word in (
    "-netdev", f"hubport,id={card.name},hubid=0",
    "-device", f"{card.model},netdev={card.name},addr={card.slot}")]


class BootedImage:
    """Its management card has QEMU's DHCP server, and no way out. Agents are at the card EDGE."""

    def __init__(self, hosts: Namespace, disk: pathlib.Path, *options: str) -> None:
        self.hosts = hosts
        hosts.ip("tuntap", "add", EDGE.name, "mode", "tap")
        hosts.address(EDGE.name, *EDGE.prefixes(2))
        hosts.set_up(EDGE.name)
        self.keyboard, there = socket.socketpair()
        monitor, its_end = socket.socketpair()
        self.powered_on = clock.now()
        with there, its_end:
            self.process = subprocess.Popen(hosts.command(
                "setpriv", "--pdeathsig", "TERM", "timeout", LIFETIME_SECONDS,
                "qemu-system-x86_64", "-nodefaults", "-no-user-config", "-display", "none",
                "-machine", "q35", "-accel", "tcg,thread=multi", "-cpu", "max,la57=off",
                "-smp", 2, "-m", 1536, *options,
                "-chardev", f"socket,id=console,fd={there.fileno()}", "-serial", "chardev:console",
                "-chardev", f"socket,id=monitor,fd={its_end.fileno()}",
                "-mon", "chardev=monitor,mode=control",
                "-drive", f"file={disk},format=raw,if=none,id=disk,cache=unsafe",
                "-device", "virtio-blk-pci,drive=disk,addr=2,bootindex=0",
                "-netdev", f"user,id=management,restrict=on,hostfwd=tcp:127.0.0.1:{SSH_PORT}-:22",
                "-device", "virtio-net-pci,netdev=management,addr=3,romfile=",
                *EDGE.qemu_options()), stdin=subprocess.DEVNULL, stdout=there, stderr=there,
                pass_fds=[there.fileno(), its_end.fileno()])
        self._monitor = Monitor(monitor)
        self._monitor.greet()
        self.console = Console(self.keyboard)
        self._answered = 0  # the length of the console's text at the last answer

    def set_management_link(self, up: bool) -> None:
        self._monitor.ask("set_link", name="management", up=up)

    def reboot(self) -> None:
        self.keyboard.sendall(b"reboot\n")
        self.console.find("GNU GRUB", ANSWER_SECONDS)

    def await_forwarding(self, seconds: float = ANSWER_SECONDS) -> float:
        return await_forwarding(self.hosts, EDGE.address(2), EDGE.address(1), seconds)

    def answer(self, prompt: str, line: str, seconds: float = ANSWER_SECONDS) -> None:
        wait_until(lambda: prompt in self.console.text()[self._answered:], seconds,
                   f"the prompt '{prompt}'")
        self._answered = len(self.console.text())
        self.keyboard.sendall(line.encode() + b"\n")

    def log_in(self, password: str, *prompts: str) -> None:
        self.answer("login: ", "root", BOOT_SECONDS)
        for prompt in prompts:
            self.answer(prompt, password)
        self.answer("# ", "stty -echo; PS1= PS2= exec sh")
        self.shell("true")

    def shell(self, script: str) -> str:
        """The output of a script that must succeed, as one line."""
        self.keyboard.sendall(
            f'said=$( ({script}) 2>&1); echo "status"=$? "$said" | paste -s\n'.encode())
        status, _, output = self.console.find("status=", ANSWER_SECONDS).partition(" ")
        assert status == "0", f"{script}: {output}"
        return output

    def type(self, block: str) -> list[str]:
        """The output of each line of a block."""
        return [self.shell(line) for line in block.splitlines()]

    def service(self, name: str) -> str:
        """A property of the router's service."""
        return self.shell(f"systemctl show --value --property {name} posthaste")

    def close(self) -> None:
        self.process.terminate()
        self.process.wait()
        self._monitor.close()
