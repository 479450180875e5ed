# SPDX-License-Identifier: BSD-3-Clause
"""Sends 200 requests from four processes. The argument is the start method."""
import multiprocessing
import os
import sys

import posthaste

agent = posthaste.blocking.Agent(os.environ["ROUTER"])


def ask(all_open, answers):
    with agent:
        all_open.wait()
        answers.put(sum(agent.request("greet/hello", b"%d" % number).data == b"hello %d" % number
                        for number in range(50)))


def main():
    context = multiprocessing.get_context(sys.argv[1])
    all_open, answers = context.Barrier(4), context.SimpleQueue()
    workers = [context.Process(target=ask, args=(all_open, answers)) for _ in range(4)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    print(sum(answers.get() for worker in workers if worker.exitcode == 0), "passed")


if __name__ == "__main__":
    main()
