# SPDX-License-Identifier: BSD-3-Clause
"""What routers of a cluster write to their logs when something is wrong between them."""
import base64
import os

import pytest

from lab.cluster import Cluster
from lab.namespaces import wait_until
from lab.timing import unless_quick
from testkit.steady_cluster import steady_cluster


def await_line(router, *words):
    """The first line of the log with all words."""
    def found():
        return next((line for line in router.log_text().splitlines()
                     if all(word in line for word in words)), None)
    return wait_until(found, unless_quick(20.0), f"{words} in the log of {router.name}")


def change_cluster(router, **keys):
    router.configure([(header, {**values, **keys} if header == "cluster" else values)
                      for header, values in router.sections])


def refusals(router):
    """Messages that no key could decrypt."""
    return sum(row["count"] for row in router.command("show", "gossip")["refusals"]
               if row["refusal"] == "bad-seal")


def test_a_cloned_router_is_told_that_its_name_is_taken(lab):
    three = steady_cluster(lab, 3)
    for number in (1, 2):
        three.routers[number].launch()
    for number in (1, 2):
        three.routers[number].await_ready()
    three.await_peers((1, 2))
    clone = three.routers[3]
    change_cluster(clone, node="r2", seeds=[three.management(1)])
    clone.start()
    await_line(clone, " warning ", "another member at 10.9.0.2:", " has the name r2 of this router")
    await_line(three.routers[1], " warning ", "r2: 10.9.0.2:", " and 10.9.0.3:")
    names = three.routers[1].command("show", "conflicts")["names"]
    assert any("10.9.0.3:" in row["detail"] for row in names), names
    assert three.peers(1) == {"r2": "linked"}


def test_routers_with_different_keys_say_so_once(lab, tmp_path):
    two = Cluster(lab, 2)
    for number, router in two.routers.items():
        keyring = tmp_path / f"keys{number}"
        keyring.write_bytes(base64.b64encode(os.urandom(32)) + b"\n")
        keyring.chmod(0o600)
        change_cluster(router, keyring=keyring)
        router.start()
    for number, router in two.routers.items():
        other = two.management(3 - number)
        cause = f"cluster messages from {other} are refused: it encrypts with a key"
        await_line(router, " warning ", cause)
        wait_until(lambda router=router: refusals(router) > 3, what="further messages are refused")
        assert router.log_text().count(cause) == 1


@pytest.mark.virtual
def test_a_crash_is_a_warning_and_an_orderly_end_is_not(lab):
    three = Cluster(lab, 3).start()
    watcher = three.routers[1]
    three.routers[2].kill()
    assert three.routers[3].stop() == 0
    await_line(watcher, " warning ", "router r2 (10.9.0.2) has failed")
    await_line(watcher, " notice ", "router r3 (10.9.0.3) has left the cluster")


def test_a_router_of_another_cluster_is_named_with_the_cause(lab):
    two = Cluster(lab, 2)
    change_cluster(two.routers[2], name="elsewhere")
    for router in two.routers.values():
        router.start()
    await_line(two.routers[1], " warning ", "member r2 at 10.9.0.2:", "another [cluster] name")
