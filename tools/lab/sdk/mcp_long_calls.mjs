// SPDX-License-Identifier: BSD-3-Clause
// Begins two calls for each of `ways`, lets the test act, and prints the outcome for each way.
// One call streams its progress. The other cannot end before the test has acted.
import { randomUUID } from "node:crypto";
import { Session } from "./mcp_session.mjs";
import { finish, outcome, ready, settings } from "./script.mjs";

const STEPS_PER_SECOND = 10;

function event() {
  let fire;
  const fired = new Promise((resolve) => { fire = resolve; });
  return { fire, fired };
}

const sessions = [];
for (const way of settings.ways) sessions.push(await new Session().open(way));

const acted = event();
const calls = sessions.map((session) => {
  const [streaming, asked] = [event(), event()];
  const ended = outcome(() => Promise.all([
    session.streamedCall(settings.seconds, settings.seconds * STEPS_PER_SECOND, streaming.fire),
    session.sampledCall(randomUUID(), () => {
      asked.fire();
      return acted.fired;
    }),
  ]));
  return { ended, begun: Promise.race([ended, Promise.all([streaming.fired, asked.fired])]) };
});
await Promise.all(calls.map(({ begun }) => begun));
await ready();
acted.fire();
const outcomes = await Promise.all(calls.map(({ ended }) => ended));
await Promise.all(sessions.map((session) => session.close()));
finish(outcomes);
