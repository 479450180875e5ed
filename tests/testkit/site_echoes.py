# SPDX-License-Identifier: BSD-3-Clause
"""Processes of echo_agent.py in a site, with the clients of this release and the earlier one."""
import json
import pathlib
import sys

from lab.namespaces import wait_until
from lab.site import R3, new_id

HERE = pathlib.Path(__file__).resolve().parent
NEW, EARLIER = ("python", "c"), ("earlier-python", "earlier-c")
ALL = NEW + EARLIER
PATIENCE = 20.0  # far below a lease, and below the time for which an id's moves can be frozen


class Echo:
    def __init__(self, process, output, agent):
        self.process, self.output, self.id = process, output, agent

    def said(self):
        """The first word of each line."""
        return [line.split()[0] for line in self.output.read_text().splitlines()]

    def awaits(self, word):
        wait_until(lambda: word in self.said(), PATIENCE, self.output.read_text)
        return self


class Echoes:
    """Starts them. `asker` sends them requests."""

    def __init__(self, site, build, earlier):
        self.site = site
        self.folders = {
            False: (HERE.parents[1] / "tools/client", build.resolve() / "tools/client/c"),
            True: (earlier / "tools/client", earlier / "build-release/tools/client/c")}
        self.asker = site.agent(R3, host=9)

    def launch(self, client, *routers, host=1, agent=None, **options):
        agent = agent or new_id()
        package, library = self.folders[client in EARLIER]
        space = self.site.host(host) if isinstance(host, int) else host
        options = {"id": agent, "secret_file": self.site.secret_files["a"], **options}
        output = self.site.lab.folder / f"echo{len(self.site.lab.processes)}.txt"
        with output.open("wb") as file:
            process = self.site.lab.spawn(space.command(
                "env", f"PYTHONPATH={package}", f"LD_LIBRARY_PATH={library}", sys.executable, "-B",
                HERE / "echo_agent.py", client.removeprefix("earlier-"), ",".join(routers),
                json.dumps(options, default=str), "forever"), file)
        return Echo(process, output, agent)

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
        assert all(each.said() == ["registered"] for each in agents), [
            each.output.read_text() for each in agents]
