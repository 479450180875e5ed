// SPDX-License-Identifier: BSD-3-Clause
// Prints the error and its `delivered` for each case of DELIVERED in test_javascript.py.
import { event, PATIENT, posthaste, ROUTER, untilOffered } from "./agents.mjs";

const started = event(), release = event();
const wait = () => (started.resolve(), release);
const open = (options) => posthaste.Agent.open(ROUTER, { ...PATIENT, onWarning() {}, ...options });
const provider = await open({ serve: {
  fails: () => { throw new posthaste.Failed("no", "overloaded"); },
  waits: () => release,
  streams: async (message) => { await message.replyPart("one"); await release; },
} });
const busy = await open({ serve: { busy: wait }, handlersMax: 1, queueTimeout: 50 });
const caller = await open();
for (const name of ["streams", "busy"]) await untilOffered(caller, name);

async function report(name, call) {
  await call.catch((error) =>
    console.log(JSON.stringify([name, error.name, error.delivered ?? null])));
}

async function read(name, options) {
  for await (const part of caller.stream(name, "", options)) part.text();
}

const running = caller.request("busy", "", PATIENT);
running.catch(() => {});
await started;
await report("handler failure", caller.request("fails", "", PATIENT));
await report("urgent handler failure",
  caller.request("fails", "", { ...PATIENT, priority: "high" }));
await report("queue timeout", caller.request("busy", "", PATIENT));
await report("no provider", caller.request("absent", "", PATIENT));
await report("timeout", caller.request("waits", "", { timeout: 300 }));
await report("part timeout", read("waits", { ...PATIENT, partTimeout: 300 }));
await report("timeout after a part", read("streams", { timeout: 1000 }));
await report("part timeout after a part", read("streams", { ...PATIENT, partTimeout: 1000 }));
await caller.close();
await report("closed while running", running);
await report("closed before", caller.request("fails"));
release.resolve();
await Promise.all([provider, busy].map((agent) => agent.close({ timeout: 0 }).catch(() => {})));
