// SPDX-License-Identifier: BSD-3-Clause
// Runs a new client for each of `ways`, `parallel` at a time, and prints their outcomes.
// With `delay_ms`, the first ones begin that long after the test has acted.
import { randomBytes, randomUUID } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { Session } from "./mcp_session.mjs";
import { finish, outcome, ready, settings } from "./script.mjs";

async function work(way) {
  const session = new Session();
  try {
    await session.open(way);
    await session.listTools();
    const large = randomBytes(50_000).toString("hex");
    const messages = [settings.message ?? randomUUID(), "ü€\n", large];
    await Promise.all(messages.map((message) => session.echo(message)));
    await session.streamedCall(0.1, 5);
    await session.sampledCall(randomUUID());
  } finally {
    await session.close();
  }
}

if (settings.delay_ms) {
  await ready();
  await setTimeout(settings.delay_ms);
}
const outcomes = [];
const waiting = settings.ways.entries();
await Promise.all(Array.from({ length: settings.parallel ?? 4 }, async () => {
  for (const [index, way] of waiting) outcomes[index] = await outcome(() => work(way));
}));
finish(outcomes);
