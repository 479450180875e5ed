# SPDX-License-Identifier: BSD-3-Clause
"""The files and commands that the manual prints for a single router and its agents."""
import re
import textwrap

import pytest

from lab.laboratory import ROOT, program
from lab.namespaces import link, run, wait_until
from lab.timing import HANG_SECONDS
from testkit.page import MANUAL, code_blocks
from testkit.terminal import Server, Terminal

AGENTS = ROOT / "tools/client/README.md"
PRODUCTION = ROOT / "tools/client/production.md"


@pytest.mark.slow
def test_a_laptop_without_a_file_and_with_one(lab):
    commands, ini = code_blocks(MANUAL / "laptop.md", "a-laptop")
    laptop = Terminal(lab, "laptop")
    assert re.search("HELLO.*1 of 1 agents", laptop.type(commands), re.S)
    laptop.type("kill %2 && wait %2 || true\nkill %1 && wait %1")
    (laptop.home / "router.ini").write_text(ini)
    again = "posthaste router.ini &" + commands.split("&", maxsplit=1)[1]
    assert re.search("HELLO.*1 of 1 agents", laptop.type(again), re.S)


def test_a_laptop_admits_other_hosts_with_its_secret(lab):
    commands, = code_blocks(MANUAL / "laptop.md", "other-hosts")
    laptop, other = Terminal(lab, "laptop").install(), Terminal(lab, "other").install()
    link(laptop.space, "eth0", other.space, "eth0")
    laptop.space.address("eth0", "10.1.0.1/24")
    other.space.address("eth0", "10.1.0.2/24")
    commands = commands.replace(" request ", f" --timeout {HANG_SECONDS} request ")
    assert "HELLO" in laptop.type(commands)
    request = commands.splitlines()[-1].replace(" request ", " --router 10.1.0.1 request ")
    assert "token" in other.run(request.replace("--secret-file agents.secret", ""), status=1)
    assert "HELLO" in other.run(f"cp -p {laptop.home}/agents.secret .; {request}")


@pytest.mark.slow
def test_a_first_router_on_a_kernel_interface(lab):
    """tests/appliance gives it a card, hugepages and cores of its own."""
    ini, start, agents = code_blocks(MANUAL / "appliance.md", "a-first-router")
    device = re.search("`(device = .*?)`", (MANUAL / "appliance.md").read_text())[1]
    router, host = Server(lab, "router"), Terminal(lab, "host").install()
    router.space.disable_ipv6()
    link(router.space, "eth1", host.space, "eth0")
    host.space.address("eth0", "10.1.0.2/24")
    router.save(Server.INI, re.sub("cores = .*", "hugepages = no\nshare_cores = yes",
                                   re.sub("device = .*", device, ini)))
    router.type(start.replace("doctor", f"doctor --config {Server.INI}"))
    assert "HELLO" in host.type(agents.replace("scp root@router:", f"cp {router.home}"))
    assert "mbufs out 0" in router.run("systemctl stop posthaste")


def test_the_files_with_cards_pass_the_check(build, tmp_path):
    for blocks in (code_blocks(ROOT / "README.md", "on-a-nic"),
                   code_blocks(MANUAL / "appliance.md", "a-first-router"),
                   code_blocks(MANUAL / "network.md", "bonds-and-vlans"),
                   code_blocks(MANUAL / "network.md", "routed-uplinks"),
                   code_blocks(MANUAL / "network.md", "a-shared-address-by-vrrp"),
                   code_blocks(MANUAL / "network.md", "a-service-address-by-bgp")):
        (tmp_path / "router.ini").write_text(blocks[0])
        done = run(program(build, "posthaste"), "--check", tmp_path / "router.ini", "--elsewhere",
                   check=False)
        assert done.returncode == 0, blocks[0] + done.stderr


def test_the_memory_table_agrees_with_the_advice_above_it(build, tmp_path):
    page = (MANUAL / "appliance.md").read_text().replace(",", "")
    derived = re.findall(r"`(\w+)`", re.search(r"\*\*and delete(.*?)\*\*", page, re.S)[1])
    rows = re.findall(r"^\| \d+.* \| (\d+) \| (\d+) MB \|$", page, re.M)
    assert len(rows) == 3
    for agents_max, megabytes in rows:
        ini = (ROOT / "configs/production.ini").read_text()
        if f"agents_max = {agents_max}\n" not in ini:
            ini = re.sub(r"(?m)^agents_max = .*", f"agents_max = {agents_max}", ini)
            ini = re.sub(rf"(?m)^({'|'.join(derived)}) = .*", "", ini)
        (tmp_path / "router.ini").write_text(ini)
        done = run(program(build, "posthaste"), "--check", tmp_path / "router.ini", "--elsewhere")
        total = int(re.search(r"total +(\d+) MB", done.stdout)[1])
        assert total == pytest.approx(int(megabytes), rel=0.1)


def test_the_commands_beside_the_example_files(lab):
    terminal = Terminal(lab, "box").install()
    terminal.run("tools/quickstart")
    (replay,) = code_blocks(ROOT / "configs/README.md", "capture-files")
    # A stalled worker looks idle. test_configs.py runs the command with its original limit.
    terminal.type(replay.replace("--exit-when-idle 200 ", "--exit-when-idle 3000 "))
    assert (terminal.home / "out.pcap").stat().st_size > 1_000
    printed = terminal.type(*code_blocks(ROOT / "configs/README.md", "example-files"))
    assert re.search(r"edge .* 127\.0\.0\.1 ", printed)


@pytest.mark.smoke
@pytest.mark.timed  # the examples have a request timeout of 2 s
def test_the_programs_of_the_chapter_on_agents(lab):
    terminal = Terminal(lab, "laptop").install()
    router, greeter, hello, provider, caller = code_blocks(AGENTS, "writing-agents")
    words, stream, ticks, on_tick = "\n".join(code_blocks(AGENTS, "python")).split("\n\n")
    head = "import asyncio, posthaste\n"
    (terminal.home / "provider.py").write_text(
        head + provider.replace("asyncio.run", f"{words}\n{on_tick}asyncio.run"))
    body = caller + textwrap.indent(f"print(answer.data)\n{stream}\n{ticks}\n", "    ")
    (publish,) = code_blocks(AGENTS, "subscribe-then-publish")
    body += "async with posthaste.Agent('127.0.0.1') as subscriber, agent as publisher:\n"
    body += textwrap.indent(publish, "    ")
    (terminal.home / "caller.py").write_text(
        f"{head}async def main(ticks):\n{textwrap.indent(body, '    ')}"
        "asyncio.run(main([b'1', b'2']))\n")
    terminal.run(f"{router.strip()} &")
    for serve, call in ((greeter, hello), ("python3 provider.py", "python3 caller.py")):
        terminal.run(f"{serve.strip()} & provider=$!")
        wait_until(lambda: "running" in terminal.run("posthastectl show capability greet/hello",
                                                     status=None), what="the offer", pause=0.1)
        printed = terminal.type(f"{call.strip()}\nkill $provider\nwait $provider")
        assert "hello Ada" in printed
    assert "b'one'\nb'two'\nb'three'" in printed
    assert "first edition" in printed


def test_the_fastapi_example_is_part_of_the_tested_file():
    """test_python_hosts.py runs that file."""
    (block,) = code_blocks(PRODUCTION, "fastapi")
    assert block in (AGENTS.parent / "examples/fastapi_app.py").read_text()


@pytest.mark.slow
def test_the_commands_of_the_chapter_on_agents(lab):
    terminal = Terminal(lab, "laptop").install()
    terminal.space.address("lo", "10.1.1.1/32")
    terminal.run("posthaste --listen 0.0.0.0:4747 --allow-anyone &")
    commands = "".join(code_blocks(AGENTS, "from-a-shell") + code_blocks(PRODUCTION, "ids"))
    commands = commands.replace(" bench ", f" --timeout {HANG_SECONDS} bench ")
    printed = terminal.type(re.sub(r" (serve|listen)\b.*", r"\g<0> &", commands))
    assert "HELLO" in printed and re.search('"registered": "5048', printed)
    wait_until(lambda: '"42"' in terminal.log.read_text(), what="the message to all")
