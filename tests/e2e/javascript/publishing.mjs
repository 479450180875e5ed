// SPDX-License-Identifier: BSD-3-Clause
// The losses that a publisher can know of. test_javascript.py has the router's rules.
import assert from "node:assert/strict";
import { test } from "node:test";

import { open, PATIENT, until } from "./agents.mjs";

const openAs = (t, tenant) => open(t, { secretFile: `${tenant}.secret` });

/** A publisher that has published to `count` subscribers of the tenant audit. */
async function published(t, tenant, topic, count = 1) {
  const got = [];
  for (let i = 0; i < count; ++i) {
    await (await openAs(t, "audit")).subscribe(topic, (message) => got.push(message), PATIENT);
  }
  const publisher = await openAs(t, tenant);
  for (let i = 0; i < 20; ++i) await publisher.publish(topic, "", PATIENT);
  return { publisher, got };
}

for (const [name, tenant, count] of [["TooLarge", "billing", 3], ["Forbidden", "shop", 1]]) {
  test(`flush() rejects with ${name}`, async (t) => {
    const { publisher } = await published(t, tenant, "events/paid", count);
    await assert.rejects(publisher.flush(PATIENT), { name });
  });

  test(`close() reports ${name}`, async (t) => {
    const { publisher } = await published(t, tenant, "events/paid", count);
    await assert.rejects(publisher.close(PATIENT), ({ messages: [{ to, error }] }) =>
      to === "events/paid" && error.name === name);
  });
}

test("an accepted publisher is told nothing", async (t) => {
  const { publisher, got } = await published(t, "billing", "events/paid", 2);
  await publisher.flush(PATIENT);
  await publisher.close(PATIENT);
  await until(() => got.length === 40);
  assert.deepEqual(publisher.warnings, []);
});

test("a tenant that may offer the name gets only one warning", async (t) => {
  const { publisher, got } = await published(t, "shop", "shared/news");
  await publisher.flush(PATIENT);
  await publisher.publish("shared/news", "", PATIENT);
  await publisher.flush(PATIENT);
  await publisher.close(PATIENT);
  assert.deepEqual([got, publisher.warnings.length], [[], 1]);
  assert.match(publisher.warnings[0], /shared\/news/);
});
