// SPDX-License-Identifier: BSD-3-Clause
// WebSockets to gates in Node.js, with TLS 1.3 and perhaps a proxy.
import { readFile } from "node:fs/promises";
import { BlockList, isIP } from "node:net";
import { createSecureContext } from "node:tls";
import type { ClientOptions, WebSocket } from "ws";

import { GateRefused, textOf } from "./errors.js";
import type { TlsOptions } from "./node.js";
import type { GateListener, Socket } from "./platform.js";

const MESSAGE_BYTES_MAX = 128 << 10;
/** For the gate's answer to a close. */
const CLOSE_MS = 1000;
/** The codes of TLS and of certificates that were not verified. */
const REFUSAL = /^(ERR_TLS_|ERR_SSL_|EPROTO$|UNABLE_TO_|INVALID_(CA|PURPOSE)|HOSTNAME_)|CERT|CRL/;

const variable = (name: string) => process.env[name.toLowerCase()] || process.env[name];

/** An entry of NO_PROXY is *, a domain, an address or a prefix; perhaps with a port. */
function isExempt(url: URL, entry: string): boolean {
  const host = url.hostname.replace(/^\[|\]$/g, "");
  const [network = "", bits] = entry.split("/");
  if (isIP(network) && isIP(network) === isIP(host)) {
    const family = isIP(host) === 4 ? "ipv4" : "ipv6", list = new BlockList();
    list.addSubnet(network, Number(bits ?? (family === "ipv4" ? 32 : 128)), family);
    return list.check(host, family);
  }
  const domain = `.${entry.toLowerCase().replace(/^\*?\./, "")}`;
  return entry === "*" || [url.hostname, url.host].some((name) => `.${name}`.endsWith(domain));
}

async function proxyFor(url: URL): Promise<ClientOptions> {
  const proxy = url.protocol === "wss:" && variable("HTTPS_PROXY");
  const exempt = variable("NO_PROXY")?.split(/[\s,]+/).filter(Boolean) ?? [];
  if (!proxy || exempt.some((entry) => isExempt(url, entry))) return {};
  const { HttpsProxyAgent } = await import("https-proxy-agent");
  return { agent: new HttpsProxyAgent(proxy.includes("://") ? proxy : `http://${proxy}`) };
}

async function tlsFor(url: URL, given: TlsOptions): Promise<object> {
  const files = new Map(url.hash.slice(1).split("&").filter(Boolean).map((setting) => {
    const [, name, file] = /^(ca|cert|key)=(.+)/.exec(setting) ?? [];
    if (!name || !file) throw new TypeError(`"${setting}" is not ca=FILE, cert=FILE or key=FILE`);
    return [name, decodeURIComponent(file)];
  }));
  if (url.protocol !== "wss:") {
    if (files.size !== 0) throw new TypeError("certificates need wss://");
    return {};
  }
  const read = async (name: keyof TlsOptions, usual?: string) => {
    const text = given[name], file = files.get(name) ?? (text === undefined ? usual : undefined);
    return file ? readFile(file) : text && Buffer.from(text);
  };
  try {
    const cert = await read("cert"), ca = await read("ca", process.env.SSL_CERT_FILE);
    if (ca !== undefined && !ca.includes("CERTIFICATE-----")) {
      throw new Error("the authorities are no certificates in PEM format");
    }
    const secureContext =
      createSecureContext({ ca, cert, key: await read("key") ?? cert, minVersion: "TLSv1.3" });
    return { secureContext, rejectUnauthorized: true };
  } catch (error) {
    throw new GateRefused(`${url.origin}: ${textOf(error)}`, false);
  }
}

function listenTo(socket: WebSocket, listener: GateListener): Socket {
  socket.on("open", () => listener.opened());
  socket.on("message", (data: Buffer, isBinary) => isBinary && listener.message(data));
  socket.on("pong", () => listener.message(new Uint8Array()));
  socket.on("close", (code) => listener.ended(`closed with the code ${code}`, false));
  socket.on("error", (error: Error & { code?: string; reason?: string }) => listener.ended(
    error.reason ?? (error.message.trim() || String(error.code)), REFUSAL.test(error.code ?? "")));
  socket.on("unexpected-response", (_, { statusCode = 0, statusMessage }) => listener.ended(
    `the answer is ${statusCode} ${statusMessage}`,
    statusCode < 500 && statusCode !== 408 && statusCode !== 429));
  return {
    // The library keeps the bytes themselves if its random mask is zero.
    send: (data) => socket.readyState === socket.OPEN && socket.send(Buffer.from(data)),
    queued: () => socket.bufferedAmount,
    ping: () => socket.readyState === socket.OPEN && socket.ping(),
    close() {
      socket.close();
      setTimeout(() => socket.terminate(), CLOSE_MS).unref();
    },
  };
}

export async function gateOf(url: URL, tls: TlsOptions): Promise<(to: GateListener) => Socket> {
  const { WebSocket } = await import("ws"); // agents on UDP start faster without it
  const options = {
    ...await tlsFor(url, tls), ...await proxyFor(url),
    perMessageDeflate: false, maxPayload: MESSAGE_BYTES_MAX,
  };
  const address = url.href.replace(/#.*/, "");
  return (listener) => listenTo(new WebSocket(address, options), listener);
}
