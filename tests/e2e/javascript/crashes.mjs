// SPDX-License-Identifier: BSD-3-Clause
// A request that may have started runs nowhere else, unless the caller asks for retries.
import assert from "node:assert/strict";
import { test } from "node:test";

import { newName, open, PATIENT, startProvider, until, untilOffered } from "./agents.mjs";

const UNKNOWN = { name: "Gone", delivered: undefined, message: /may/ };

async function service(t) {
  const name = newName(), caller = await open(t);
  const providers = await Promise.all([startProvider(t, name), startProvider(t, name)]);
  await untilOffered(caller, name, 2);
  return { name, caller, providers, charges: providers[0].charges };
}

for (const [how, call] of Object.entries({
  "request()": (caller, name) => caller.request(name, "crash", PATIENT),
  "stream()": (caller, name) => caller.stream(name, "crash", PATIENT).next(),
  "a conversation": (caller, name) =>
    caller.request(name, "crash", { ...PATIENT, conversation: "one" }),
  "a long request": (caller, name) => caller.request(name, "crash".padEnd(100_000), PATIENT),
  'repeat: "never"': (caller, name) =>
    caller.request(name, "crash", { ...PATIENT, repeat: "never" }),
})) {
  test(`${how} runs once if its provider crashes`, async (t) => {
    const { name, caller, charges } = await service(t);
    await assert.rejects(call(caller, name), UNKNOWN);
    assert.equal((await caller.request(name, "next", PATIENT)).text(), "charged");
    assert.deepEqual(charges(), ["crash", "next"]);
  });
}

for (const options of [{ repeat: "if-gone" }, { repeat: "if-silent" }, { repeatsMax: 1 }]) {
  test(`${JSON.stringify(options)} retries after a crash`, async (t) => {
    const { name, caller, charges } = await service(t);
    const reply = await caller.request(name, "crash", { ...PATIENT, ...options });
    assert.deepEqual([reply.text(), charges()], ["charged", ["crash", "crash"]]);
  });
}

test("requests that were queued at a crashed provider fail too", async (t) => {
  const name = newName(), caller = await open(t), first = await startProvider(t, name);
  const calls = ["hold", "queued"].map((text) =>
    assert.rejects(caller.request(name, text, { ...PATIENT, conversation: "one" }), UNKNOWN));
  await until(() => first.charges().length !== 0);
  await startProvider(t, name);
  await caller.send(first.id, "", { ...PATIENT, acknowledge: true });
  first.kill("SIGKILL");
  await Promise.all(calls);
  assert.deepEqual(first.charges(), ["hold"]);
});

test("a sent message that may have arrived goes to no other provider", async (t) => {
  const { name, caller, charges } = await service(t);
  await caller.send(name, "crash", PATIENT);
  const error = await caller.flush(PATIENT).catch((cause) => cause); // the ACK may come first
  assert.equal(error?.messages[0].error.delivered, undefined);
  await until(() => charges().length !== 0);
  await caller.request(name, "next", { ...PATIENT, repeat: "if-gone" });
  assert.deepEqual(charges(), ["crash", "next"]);
});
