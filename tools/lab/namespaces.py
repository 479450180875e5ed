# SPDX-License-Identifier: BSD-3-Clause
"""Network namespaces and the veth pairs between them."""
import contextlib
import ctypes
import fcntl
import functools
import os
import pathlib
import socket
import struct
import subprocess
from collections.abc import Iterable, Iterator

from lab import clock

CLONE_NEWNET = 0x40000000
SIOCGIFFLAGS, SIOCSIFFLAGS = 0x8913, 0x8914
IFF_UP = 1
PROBE = pathlib.Path(__file__).resolve().with_name("probe_namespaces")
libc = ctypes.CDLL(None, use_errno=True)


class CommandFailed(RuntimeError):
    """A command of the laboratory failed; the text has the command and what it said."""


class NeedsRoot(PermissionError):
    """This user lacks a privilege, as for network namespaces. A test that meets this is skipped."""


def run(*command, check=True, text=True, **options):
    """Runs a command and returns it, ended; CommandFailed where its status is not 0."""
    words = [str(word) for word in command]
    done = subprocess.run(words, capture_output=True, text=text, check=False, **options)
    if check and done.returncode != 0:
        raise CommandFailed(f"{' '.join(words)}: status {done.returncode}\n"
                            f"{done.stdout}{done.stderr}")
    return done


def failure_of(*command: object) -> str:
    """Runs a probe. Returns the last line of its output if it fails, and "" if it succeeds."""
    try:
        run(*command, stdin=subprocess.DEVNULL, errors="replace")
    except (CommandFailed, OSError) as error:
        return str(error).strip().splitlines()[-1]
    return ""


@functools.cache
def why_no_namespaces(*prefix: str) -> str:
    """Empty if a command with this prefix, such as sudo, can use network namespaces."""
    cause = failure_of(*prefix, PROBE)
    return cause and f"network namespaces are not available ({cause})"


wait_until = clock.wait_until


class Namespace:
    """A network namespace of ours, by name. Deleting it takes its interfaces away."""

    def __init__(self, name):
        if why := why_no_namespaces():
            raise NeedsRoot(why)
        self.name = name
        run("ip", "netns", "add", name)
        self.set_up("lo")

    def delete(self):
        delete([self])

    def ip(self, *arguments):
        return run("ip", "-n", self.name, *arguments)

    def ip_batch(self, lines: Iterable[str]) -> None:
        """Several commands of `ip` in one process."""
        run("ip", "-n", self.name, "-batch", "-", input="".join(f"{line}\n" for line in lines))

    def command(self, *command):
        """The command line that runs a command in here."""
        return ["ip", "netns", "exec", self.name, *(str(word) for word in command)]

    def run(self, *command, **options):
        return run(*self.command(*command), **options)

    @contextlib.contextmanager
    def entered(self):
        """Within it, this thread's new sockets belong to the namespace, and stay there."""
        home = os.open("/proc/thread-self/ns/net", os.O_RDONLY | os.O_CLOEXEC)
        try:
            there = os.open(f"/run/netns/{self.name}", os.O_RDONLY | os.O_CLOEXEC)
            try:
                _enter(there)
            finally:
                os.close(there)
            try:
                yield self
            finally:
                _enter(home)
        finally:
            os.close(home)

    def socket(self, *arguments):
        with self.entered():
            return socket.socket(*arguments)

    def udp(self, address, port=0):
        """A UDP socket bound to an address of this namespace."""
        family = socket.AF_INET6 if ":" in address else socket.AF_INET
        bound = self.socket(family, socket.SOCK_DGRAM)
        bound.bind((address, port))
        return bound

    def sysctl(self, **settings):
        """Sets kernel variables of the namespace: net__ipv4__ip_forward=1."""
        assignments = [f"{key.replace('__', '.')}={value}" for key, value in settings.items()]
        with self.entered():
            for assignment in assignments:
                key, value = assignment.split("=")
                path = "/proc/sys/" + key.replace(".", "/")
                if os.path.exists(path):  # a kernel without IPv6 has none of it to switch off
                    with open(path, "w", encoding="ascii") as stream:
                        stream.write(value)

    @contextlib.contextmanager
    def throttled(self, interface: str, rate: str, burst: str = "2k") -> Iterator[None]:
        """Within it, the interface sends at this rate and queues the rest. The queue is emptied at
        the end: its packets would keep the namespace alive, and its ICMP errors would fill the
        buffer that all namespaces share, so that the machine sends no more of them."""
        self.run("tc", "qdisc", "add", "dev", interface, "root", "tbf", "rate", rate,
                 "burst", burst, "limit", "100m")
        try:
            yield
        finally:
            self.run("tc", "qdisc", "del", "dev", interface, "root")

    def disable_ipv6(self) -> None:
        """Keeps the kernel from sending anything by itself on the interfaces of a router."""
        self.sysctl(net__ipv6__conf__all__disable_ipv6=1, net__ipv6__conf__default__disable_ipv6=1)

    def address(self, interface, *prefixes):
        self.ip_batch(f"addr add {prefix} dev {interface}{' nodad' if ':' in prefix else ''}"
                      for prefix in prefixes)

    def set_up(self, interface: str) -> None:
        """As `ip link set INTERFACE up`, without a process of its own."""
        name = interface.encode()
        with self.socket(socket.AF_INET, socket.SOCK_DGRAM) as control:
            answer = fcntl.ioctl(control, SIOCGIFFLAGS, struct.pack("16sH22x", name, 0))
            flags = struct.unpack_from("H", answer, 16)[0] | IFF_UP
            fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", name, flags))

    def mac(self, interface):
        with self.entered(), socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as raw:
            raw.bind((interface, 0))
            return raw.getsockname()[4].hex(":")


def _enter(descriptor):
    if libc.setns(descriptor, CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "setns")


def delete(namespaces: Iterable[Namespace]) -> None:
    """Deletes them with their interfaces; one that is gone already does no harm."""
    lines = "".join(f"netns del {namespace.name}\n" for namespace in namespaces)
    if lines:
        run("ip", "-force", "-batch", "-", input=lines, check=False)


def link(here, interface, there, other, mtu=1500, up=True):
    """A veth pair, `interface` in `here` and `other` in `there`."""
    here.ip("link", "add", interface, "mtu", mtu, "type", "veth",
            "peer", "name", other, "mtu", mtu, "netns", there.name)
    for namespace, name in ((here, interface), (there, other)):
        if up:
            namespace.set_up(name)
