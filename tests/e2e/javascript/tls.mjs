// SPDX-License-Identifier: BSD-3-Clause
// Certificates and proxies, at a gate for localhost that wants a client certificate. The files are
// in the working directory.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { connect } from "node:net";
import { pipeline } from "node:stream";
import { test } from "node:test";
import { createServer as createTlsServer } from "node:tls";

import { open, ROUTER, until } from "./agents.mjs";

const GATE = "wss://localhost:4748", FILES = "#ca=authority%2Epem&cert=client.pem&key=client.key";
const [ca, cert, key] = ["authority.pem", "client.pem", "client.key"].map((f) => readFileSync(f));

async function listening(t, server) {
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => void server.close());
  return server.address().port;
}

function setVariable(t, name, value) {
  process.env[name] = value;
  t.after(() => delete process.env[name]);
}

test("certificates come from the address, the options or SSL_CERT_FILE", async (t) => {
  assert.equal((await open(t, {}, GATE + FILES)).state, "registered");
  assert.equal((await open(t, { tls: { ca, cert, key } }, GATE)).state, "registered");
  setVariable(t, "SSL_CERT_FILE", "authority.pem");
  assert.equal((await open(t, { tls: { cert, key } }, GATE)).state, "registered");
});

test("a wrong certificate or an old TLS is refused with the cause", async (t) => {
  const refused = (address, tls, message) => assert.rejects(
    open(t, { tls }, address), { name: "GateRefused", message, delivered: false });
  await refused(GATE, { cert, key }, /^wss:\/\/localhost:4748: .*certificate/);
  await refused("wss://127.0.0.1:4748", { ca, cert, key }, /127.0.0.1 is not in the cert/);
  await refused(GATE, { ca }, /certificate required/);
  await refused(`${GATE}#ca=missing`, {}, /ENOENT.*missing/);
  const old = createTlsServer(
    { cert: readFileSync("gate.pem"), key: readFileSync("gate.key"), maxVersion: "TLSv1.2" });
  await refused(`wss://localhost:${await listening(t, old)}`, { ca }, /protocol version/);
});

test("a list goes on to UDP only if it names it", async (t) => {
  const agent = await open(t, {}, [GATE, ROUTER]);
  await until(() => agent.warnings.length !== 0);
  assert.match(agent.warnings[0], /^wss:.*certificate/);
  await assert.rejects(open(t, { timeout: 300 }, "wss://localhost:4747"), { name: "NoAnswer" });
});

test("HTTPS_PROXY is used unless NO_PROXY names the host", async (t) => {
  const tunnels = [], proxy = createServer().on("connect", (request, client) => {
    tunnels.push(request.url);
    client.write("HTTP/1.1 200 OK\r\n\r\n");
    pipeline(client, connect(4748, "127.0.0.1"), client, () => {});
  });
  setVariable(t, "HTTPS_PROXY", `127.0.0.1:${await listening(t, proxy)}`);
  await (await open(t, {}, GATE + FILES)).close();
  assert.deepEqual([...new Set(tunnels.splice(0))], ["localhost:4748"]);
  await assert.rejects(open(t, { tls: { cert, key } }, GATE), { name: "GateRefused" });
  tunnels.length = 0;
  setVariable(t, "NO_PROXY", "10.0.0.0/8, .localhost");
  await open(t, {}, GATE + FILES);
  assert.deepEqual(tunnels, []);
});
