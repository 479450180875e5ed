# SPDX-License-Identifier: BSD-3-Clause
"""A host for Python programs, with a router on its loopback."""
import re
import textwrap

from lab.socket_routers import socket_port
from testkit.hosts import TwoHosts
from testkit.python_programs import Program

PRELUDE = """
import contextlib, logging, uuid
logging.basicConfig(stream=sys.stdout, format="%(message)s", level=logging.CRITICAL)
def show_log():
    sys.stdout.reconfigure(line_buffering=True)
    logging.getLogger().setLevel(logging.WARNING)
@contextlib.contextmanager
def raises(kind):
    caught = []
    try:
        yield caught
    except kind as error:
        caught.append(error)
    assert caught, f"no {kind.__name__}"
"""


class OneHost(TwoHosts):
    """The hosts "a" and "b" are the same. Without `secrets` the router is open. A tenant accepts
    messages only from itself. `sections` are further keys, by section."""

    def __init__(self, lab, build, secrets=None,  # pylint: disable=super-init-not-called
                 sections=None):
        self.lab, self.library, self.secrets = lab, build / "tools/client/c", secrets or {}
        self.space = lab.namespace("host")
        self.space.ip("link", "set", "lo", "up")
        self.hosts = dict.fromkeys("ab", self.space)
        self.addresses = dict.fromkeys("ab", "127.0.0.1")
        admission = {"identity": "token", "source_check": "tag"} if secrets else {}
        ini = dict([socket_port("local", "edge", ["127.0.0.1"], **admission)])
        for tenant, secret in self.secrets.items():
            (file := lab.folder / tenant).touch(0o600)
            file.write_text(secret)
            ini[f"tenant {tenant}"] = {"secret_file": file, "accept_from": tenant}
        for name, keys in (sections or {}).items():
            ini[name] = ini.get(name, {}) | keys
        self.router = lab.router("router", [*ini.items()], self.space).start()

    def program(self, source, blocking=False, **options):
        """Runs the body of an async function, in which `Agent` is the asyncio agent. For the
        blocking one, the words `async` and `await` are removed."""
        body = textwrap.indent(textwrap.dedent(source), "    ")
        if blocking:
            main = re.sub(r"\b(async|await) ", "", f"def main():\n{body}\nmain()")
        else:
            main = f"async def main():\n{body}\nasyncio.run(main())"
        return Program(self, "a", f"{PRELUDE}SECRETS = {self.secrets!r}\n"
                       f"Agent = posthaste.{'blocking.' * blocking}Agent\n{main}", **options)
