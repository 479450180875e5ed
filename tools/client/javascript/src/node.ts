// SPDX-License-Identifier: BSD-3-Clause
// The package for Node.js.
import { AsyncResource } from "node:async_hooks";
import { gunzipSync } from "node:zlib";

import { AgentBase } from "./agent.js";
import { gateOf } from "./node_gate.js";
import { cryptography, readKeyFile, secretFileReader } from "./node_identity.js";
import { tracing } from "./node_tracing.js";
import { udp } from "./node_udp.js";
import type { Platform } from "./platform.js";
import { credentialsOf, Session } from "./session.js";
import type { Addresses, OpenOptions } from "./types.js";

export * from "./exports.js";

/** In PEM format. The address of a gate may name files instead: `#ca=FILE&cert=FILE&key=FILE`. */
export interface TlsOptions {
  /** The authorities to trust, in the place of `SSL_CERT_FILE` or those of Node.js. */
  ca?: string | Uint8Array;
  /** A client certificate and its key. */
  cert?: string | Uint8Array;
  key?: string | Uint8Array;
}

/** Browsers ignore the options that this adds to OpenOptions. */
export interface NodeOptions extends OpenOptions {
  /** Of the routers that name none; 4747 by default. */
  port?: number;
  /** An Ed25519 key in PEM format. It is created if it is missing. */
  keyFile?: string;
  /** Has the tenant's secret. It is read for each registration. */
  secretFile?: string;
  tls?: TlsOptions;
}

function contextOfCaller() {
  const opening = new AsyncResource("posthaste");
  const copy = () => new AsyncResource("posthaste");
  return <T>(handler: () => T): T => opening.runInAsyncScope(copy).runInAsyncScope(handler);
}

const exitTasks = new Set<() => void>();
const runExitTasks = () => exitTasks.forEach((task) => task());

/** All agents share one listener, since Node.js warns of more than ten. */
function atExit(task: () => void): () => void {
  if (exitTasks.add(task).size === 1) process.on("exit", runExitTasks);
  return () => {
    if (exitTasks.delete(task) && exitTasks.size === 0) process.off("exit", runExitTasks);
  };
}

const platformOf = (tls: TlsOptions): Platform => ({
  decompress: async (base64) => gunzipSync(Buffer.from(base64, "base64")),
  cryptography,
  udp,
  inContext: contextOfCaller(),
  tracing,
  atExit,
  gate: (url) => gateOf(url, tls),
  copy(data) {
    const copy = Buffer.allocUnsafe(data.length);
    copy.set(data);
    return copy;
  },
  soon: (task) => void setImmediate(task),
  after(milliseconds, task) {
    const timer = setTimeout(task, milliseconds);
    return () => clearTimeout(timer);
  },
});

/** An agent that is registered until it is closed. Until then it keeps the process alive. */
export class Agent extends AgentBase {
  /**
   * Registers at the first of these routers that answers, and moves to another one if it is lost.
   * Each is HOST, HOST:PORT or [IPv6]:PORT for UDP, or wss://HOST:PORT for a gate. Rejects with
   * Refused, GateRefused or IdentityError, or with NoAnswer after the timeout of 10 s.
   */
  static async open(routers: Addresses, options: NodeOptions = {}): Promise<Agent> {
    const { keyFile, secretFile, tls = {} } = options, credentials = credentialsOf(options);
    if ((keyFile && credentials.key) || (secretFile && credentials.secret)) {
      throw new TypeError("pass a key or a secret either as a value or as a file, not both");
    }
    if (keyFile !== undefined) credentials.key = readKeyFile(keyFile);
    if (secretFile !== undefined) credentials.secret = secretFileReader(secretFile);
    const session = new Session(platformOf(tls), credentials, options);
    return new Agent(await session.open(routers, options.port));
  }
}
