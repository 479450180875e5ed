// SPDX-License-Identifier: BSD-3-Clause
// Keys and secrets, at a router that wants tokens and tags. Its files are in the working directory.
import assert from "node:assert/strict";
import { createPrivateKey, randomBytes } from "node:crypto";
import { chmodSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { test } from "node:test";

import { open, PATIENT } from "./agents.mjs";

const secretFile = "secret", secret = readFileSync(secretFile, "utf8");

test("agents with the secret exchange tagged messages, and learn the tenant", async (t) => {
  writeFileSync("commented", `# blue\r\n\r\n  ${secret}\t\r\nother\r\n`, { mode: 0o600 });
  const one = await open(t, { secretFile: "commented" });
  const two = await open(t, { secret: Buffer.from(secret) }), data = randomBytes(100_000);
  await two.serve(two.id, (message) => message.data);
  assert.ok(data.equals((await one.request(two.id, data, PATIENT)).data));
  assert.equal(await one.tenantOf(two.id, PATIENT), "blue");
});

test("a key file is created, and gives the id of its bytes", async (t) => {
  const first = await open(t, { secret, keyFile: "agent.pem" });
  assert.equal(statSync("agent.pem").mode & 0o777, 0o600);
  const { d } = createPrivateKey(readFileSync("agent.pem")).export({ format: "jwk" });
  assert.equal((await open(t, { secret, key: Buffer.from(d, "base64url") })).id, first.id);
  writeFileSync("id", first.id);
  await assert.rejects(open(t, { secret, id: first.id }),
    { name: "IdentityError", message: /belongs to another key/ });
});

test("what cannot be used is refused with its cause", async (t) => {
  const refused = (options, message, name = "IdentityError") =>
    assert.rejects(open(t, options), { name, message });
  await refused({}, /token|secret/, "Refused");
  await refused({ secret: "x".repeat(32) }, /token|secret/, "Refused");
  await refused({ secret: "short" }, /32 to 256/);
  await refused({ key: randomBytes(31) }, /32-byte/);
  await refused({ secretFile: "missing" }, /missing: ENOENT/);
  await refused({ keyFile: secretFile }, /not an Ed25519/);
  writeFileSync("public", secret);
  chmodSync("public", 0o644);
  await refused({ secretFile: "public" }, /other users have access/);
});
