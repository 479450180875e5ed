# SPDX-License-Identifier: BSD-3-Clause
"""Echo agents in a site, with the clients of this release and the last one."""
import subprocess

from lab.namespaces import wait_until
from lab.site import R3, new_id
from testkit.agents.driver import Peer, arguments, program_in, spawn

NEW, EARLIER = ("python", "c"), ("earlier-python", "earlier-c")
ALL = NEW + EARLIER
PATIENCE = 20.0  # far below a lease, and below the time for which an id's moves can be frozen


class Echo(Peer):
    """Its output includes stderr, and stays in the queue so that it can be checked repeatedly."""

    def output(self) -> str:
        with self.said.mutex:
            return "".join(self.said.queue)

    def events(self) -> list[str]:
        return [line.partition(" ")[0] for line in self.output().splitlines()]

    def awaits(self, word):
        wait_until(lambda: word in self.events(), PATIENCE, self.output)
        return self


class Echoes:
    """Starts them. `asker` sends them requests."""

    def __init__(self, site, build, earlier):
        self.site, self.build, self.earlier = site, build, earlier
        self.asker = site.agent(R3, host=9)

    def launch(self, client, *routers, host=1, agent=None, **options):
        agent = agent or new_id()
        program = program_in(client.removeprefix("earlier-"), self.build,
                             self.earlier if client in EARLIER else None)
        space = self.site.host(host) if isinstance(host, int) else host
        options = {"id": agent, "secret_file": self.site.secret_files["a"], **options}
        command = *program, *arguments("echo", ",".join(routers), **options)
        echo = Echo(spawn(self.site.lab, space, *command, stderr=subprocess.STDOUT))
        echo.id = agent
        return echo

    def start(self, clients, *routers, **options):
        """One agent of each client."""
        launched = [self.launch(client, *routers, **options) for client in clients]
        return [each.awaits("registered") for each in launched]

    def await_at(self, number, agents):
        router = self.site.routers[number]
        wait_until(lambda: {str(each.id) for each in agents} <= set(router.agents()), PATIENCE,
                   lambda: f"the agents at r{number}, which has {[*router.agents()]}", 0.05)

    def all_answer(self, agents):
        """They are reached, and none has ended or was told of a conflict."""
        for each in agents:
            self.asker.reaches(each.id, PATIENCE)
        assert all(each.events() == ["registered"] for each in agents), [
            each.output() for each in agents]
