// SPDX-License-Identifier: BSD-3-Clause
// Calls through the router of testkit/incomplete_router.py.
import assert from "node:assert/strict";
import { test } from "node:test";

import { open, PATIENT, posthaste } from "./agents.mjs";

for (const [name, timeout] of [["starting", 500], ["full", Infinity]]) {
  test(`calls name the cause: ${name}`, async (t) => {
    const agent = await open(t), options = { timeout };
    const error = { name: "Incomplete", message: new RegExp(`is ${name}`), delivered: false };
    await assert.rejects(agent.providers(name, options), error);
    await assert.rejects(agent.gather(name, "", options), error);
    await assert.rejects(agent.request(name, "", options), error);
    await assert.rejects(agent.request("mistyped", "", PATIENT), posthaste.NoProvider);
  });
}

test("flush() and close() name the cause", async (t) => {
  const agent = await open(t), message = /not all subscribers.*is full/;
  await agent.send("full", "", { toAll: true });
  await assert.rejects(agent.flush({ timeout: 1000 }),
    (error) => error instanceof posthaste.NoAnswer && message.test(error.message));
  await assert.rejects(agent.close({ timeout: 100 }), { name: "Undelivered", message });
});
