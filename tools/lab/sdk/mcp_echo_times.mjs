// SPDX-License-Identifier: BSD-3-Clause
// Times the echo tool on each of the named `ways`, for each of `loads`. Prints milliseconds.
import { randomBytes, randomInt } from "node:crypto";
import { Session } from "./mcp_session.mjs";
import { finish, settings } from "./script.mjs";

function shuffled(items) {
  const left = [...items];
  return items.map(() => left.splice(randomInt(left.length), 1)[0]);
}

// Each round calls every way once. The order changes, since a call may pay for the one before.
async function measure(sessions, { size, rounds, warm_up: warmUp }) {
  const message = randomBytes(size / 2).toString("hex");
  const times = Object.fromEntries(sessions.map(([name]) => [name, []]));
  for (let round = -warmUp; round < rounds; round++) {
    for (const [name, session] of shuffled(sessions)) {
      const began = performance.now();
      await session.echo(message);
      if (round >= 0) times[name].push(performance.now() - began);
    }
  }
  return times;
}

const sessions = [];
for (const [name, way] of Object.entries(settings.ways)) {
  sessions.push([name, await new Session().open(way)]);
}
const results = [];
for (const load of settings.loads) results.push(await measure(sessions, load));
await Promise.all(sessions.map(([, session]) => session.close()));
finish(results);
