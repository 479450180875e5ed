// SPDX-License-Identifier: BSD-3-Clause
// A provider kills the router as it gets a request, and pauses: node router_crash.mjs ROUTER_PID
import assert from "node:assert/strict";
import { test } from "node:test";

import { newName, open, posthaste, startProvider, untilOffered } from "./agents.mjs";

test("the request runs nowhere else after the router's restart", async (t) => {
  const name = newName(), caller = await open(t);
  const [{ charges }] = await Promise.all([startProvider(t, name), startProvider(t, name)]);
  await untilOffered(caller, name, 2);
  // The timeout outlasts the time for which a new router waits for its former agents.
  await assert.rejects(caller.request(name, `pause ${process.argv[2]}`, { timeout: 20_000 }),
    (error) => error instanceof posthaste.NoAnswer && error.delivered === undefined);
  await untilOffered(caller, name, 1).catch((error) => assert.equal(error.name, "Incomplete"));
  assert.deepEqual(charges(), ["pause"]);
});
