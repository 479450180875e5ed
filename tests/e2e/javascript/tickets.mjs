// SPDX-License-Identifier: BSD-3-Clause
// The option `query`, at a gate without TLS on port 4748.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";

import { aborted, event, open, until } from "./agents.mjs";

/** A relay to the gate that records the target of each request. */
async function relay(t) {
  const targets = [], clients = [], server = createServer((client) => {
    clients.push(client.once("data", (head) => targets.push(String(head).split(" ")[1])));
    pipeline(client, connect(4748, "127.0.0.1"), client, () => {});
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => void server.close());
  const url = `ws://127.0.0.1:${server.address().port}`;
  return { url, targets, reset: () => clients.pop().resetAndDestroy() };
}

test("each connection gets a fresh ticket, also after the function has failed", async (t) => {
  const { url, targets, reset } = await relay(t);
  const steps = [() => "?t=1\n", () => assert.fail(), async () => ({ t: "2&" }),
    async () => assert.fail(), () => new URLSearchParams("t=3")];
  const agent = await open(t, { query: () => steps.shift()() }, `${url}/p?a=b`);
  for (const count of [2, 3]) {
    reset();
    await until(() => targets.length === count);
    await agent.providers("any/name");
  }
  assert.deepEqual(targets, ["/p?a=b&t=1", "/p?a=b&t=2%26", "/p?a=b&t=3"]);
});

test("open() reports why the function failed", async (t) => {
  const { url } = await relay(t), query = () => assert.fail("401 from /ticket?session=SECRET");
  await assert.rejects(open(t, { query, timeout: 1000 }, url),
    { name: "NoAnswer", message: /query function has failed: .*401 from \/ticket$/ });
  await assert.rejects(open(t, { query: "t=1" }, url), TypeError);
});

test("a function that hangs is aborted, and its late result is ignored", async (t) => {
  const { url, targets } = await relay(t);
  const steps = [({ signal }) => aborted(signal).then(() => "late"), ({ gate }) => `at=${gate}`];
  await open(t, { query: (attempt) => steps.shift()(attempt) }, url);
  assert.deepEqual(targets, [`/?at=${url}`]);
});

test("no connection follows a close() during the function", async (t) => {
  const { url, targets, reset } = await relay(t), asked = event(), ticket = event();
  const steps = [() => "first", ({ signal }) => {
    asked.resolve(signal);
    return ticket;
  }];
  const agent = await open(t, { query: (attempt) => steps.shift()(attempt) }, url);
  reset();
  const signal = await asked;
  await agent.close({ timeout: 0 });
  await aborted(signal);
  ticket.resolve("late");
  await nextTurn();
  await open(t, {}, url);
  assert.deepEqual(targets, ["/?first", "/"]);
});
