// SPDX-License-Identifier: BSD-3-Clause
// A subscriber whose router reports an outage in progress.
import assert from "node:assert/strict";
import { test } from "node:test";

import { open } from "./agents.mjs";

test("the notice comes before close() returns", async (t) => {
  const counts = [], onMissed = ({ messages }) => counts.push(messages);
  const agent = await open(t, { serve: { news: () => {} }, onMissed });
  assert.deepEqual(counts, []);
  await agent.close();
  assert.deepEqual([counts, agent.outages, agent.warnings], [[0], 1, []]);
});
