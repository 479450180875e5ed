#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""The quickstart without root: one router with --listen, agents on loopback, a table of flows."""
import json
import pathlib
import signal
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from lab import quickstart_lab as quickstart  # noqa: E402
from lab.entry_point import run_command  # noqa: E402
from lab.laboratory import Laboratory, PatientAgent, client, program  # noqa: E402
from lab.listening import ListeningRouter  # noqa: E402
from lab.quickstart_lab import Flow, say  # noqa: E402
from lab.quickstart_next_steps import free_port, is_default, quoted  # noqa: E402
import posthaste.blocking  # noqa: E402  (lab.laboratory has put its folder on the path)

STATE = "quickstart.json"  # in the build folder
TOPOLOGY = """\
The router uses ordinary UDP sockets on loopback. Agents are programs that register with a router
and exchange messages through it. Here a1 and a2 use IPv4; b1 and b2 use IPv6, if available."""


def flows_through(lab: Laboratory, router: ListeningRouter) -> list[Flow]:
    def registered(name: str, address: str) -> client.Agent:
        agent = PatientAgent(address, port=router.port)
        lab.closing.append(agent)
        agent.register(name=name)
        return agent

    a1, a2 = (registered(name, "127.0.0.1") for name in ("a1", "a2"))
    flows = [Flow("a1 -> a2  IPv4", a1, a2, 1, False)]
    if "[::1]" in router.greeting:
        b1, b2 = (registered(name, "::1") for name in ("b1", "b2"))
        flows += [Flow("b1 -> b2  IPv6", b1, b2, 1, False),
                  Flow("a1 -> b1  IPv4 to IPv6", a1, b1, 1, False)]
    return [*flows, Flow("a2 -> a1  32 in flight", a2, a1, 32, False),
            Flow("a1 -> ?   unknown UUID, must fail", a1, None, 1, True)]


def send_and_judge(lab: Laboratory, router: ListeningRouter, count: int) -> bool:
    address = f"127.0.0.1:{router.port}"
    provider = posthaste.blocking.Agent(address)
    provider.serve(quickstart.CAPABILITY, quickstart.reverse)
    with provider, posthaste.blocking.Agent(address) as asker:
        requests = quickstart.measure_requests(provider, asker, count)
    return quickstart.judge_flows(lab, requests, flows_through(lab, router), count)


def leave_running(lab: Laboratory, router: ListeningRouter, state: pathlib.Path) -> None:
    while lab.closing:
        agent = lab.closing.pop()
        agent.deregister()
        agent.close()
    pid = router.launched().pid
    state.write_text(json.dumps({"pids": [[pid, quickstart.start_of(pid)]], "namespaces": [],
                                 "folder": str(lab.folder)}), encoding="utf-8")
    build_option = "" if is_default(lab.build) else f" --build {quoted(lab.build)}"
    print(f"""
Still running: one router on 127.0.0.1:{router.port} (UDP).

  Inspect:  {router.printed_commands()[-1]}
  Log:      {router.log}
  Stop:     tools/quickstart --stop{build_option}
""", flush=True)


def main() -> int:
    options = quickstart.parse_arguments()
    state = options.build / STATE
    if options.stop:
        return quickstart.stop(state)
    if options.keep and state.exists():
        say("an earlier --keep run is still active; stop it first: tools/quickstart --stop")
        return 1
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, quickstart.interrupted)
    began = time.monotonic()
    good = quickstart.show_appliance(options.build, options.seconds)
    lab = Laboratory(options.build)
    binary = program(lab.build, "posthaste")
    router = ListeningRouter(binary, "router", lab.folder)
    lab.routers.append(router)
    kept = False
    try:
        quickstart.begin_part(3, "send messages between agents through one router")
        quickstart.explain(TOPOLOGY)
        address = f"localhost:{free_port() if options.keep else 0}"
        say(f"starting a router: posthaste --listen {address} ...")
        started = time.monotonic()
        router.start("--listen", address)
        say(f"ready on port {router.port} after {time.monotonic() - started:.2f} s")
        good &= send_and_judge(lab, router, options.count)
        if options.keep:
            leave_running(lab, router, state)
            kept = True
        elif status := router.stop():
            say(f"FAILED: the router exited with status {status}")
            good = False
    except Exception:
        say(f"log of the router:\n{router.log_text()}")
        raise
    finally:
        if not kept:
            lab.close()
    return quickstart.conclude(options.build, good, began, kept, router.port if kept else None)


if __name__ == "__main__":
    run_command("quickstart", main)
