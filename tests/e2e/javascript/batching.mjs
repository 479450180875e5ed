// SPDX-License-Identifier: BSD-3-Clause
// A program that changes its destination with each message. It needs its own network namespace.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { newName, open, PATIENT, until, untilOffered } from "./agents.mjs";

const NAMES = 12, MESSAGES = 48_000;

function udpSends() {
  const [names, values] = readFileSync("/proc/net/snmp", "ascii").split("\n")
    .filter((line) => line.startsWith("Udp:")).map((line) => line.split(" "));
  return Number(values[names.indexOf("OutDatagrams")]);
}

for (const method of ["post", "send"]) {
  test(`${method}() batches messages to names in turn`, async (t) => {
    const names = Array.from({ length: NAMES }, newName), received = names.map(() => []);
    await open(t, { serve: Object.fromEntries(names.map((name, index) =>
      [name, (message) => void received[index].push(Number(message.text()))])) });
    const sender = await open(t);
    await untilOffered(sender, names.at(-1));
    const before = udpSends(), options = method === "post" ? { conversation: 1n } : { toAll: true };
    await Promise.all(Array.from({ length: MESSAGES }, (_, number) =>
      sender[method](names[number % NAMES], String(number), options)));
    await sender.flush(PATIENT);
    await until(() => received.every((each) => each.length === MESSAGES / NAMES));
    const sends = udpSends() - before;
    t.diagnostic(`${sends} UDP sends`);
    assert.ok(sends < MESSAGES / 5);
    received.forEach((each, index) =>
      assert.deepEqual(each, each.map((_, turn) => turn * NAMES + index)));
  });
}
