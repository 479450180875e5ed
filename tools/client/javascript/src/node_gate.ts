// SPDX-License-Identifier: BSD-3-Clause
// WebSockets to gates in Node.js, with TLS 1.3 and perhaps a proxy.
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { BlockList, isIP } from "node:net";
import { resolve } from "node:path";
import { unescape } from "node:querystring";
import { createSecureContext, type PeerCertificate, type SecureContext } from "node:tls";
import type { ClientOptions, WebSocket } from "ws";

import type { TlsOptions } from "./node.js";
import { Failure, type Dial, type GateListener, type Socket } from "./platform.js";

type SocketError = Error & { code?: string; reason?: string };

const MESSAGE_BYTES_MAX = 128 << 10;
/** For the gate's answer to a close. */
const CLOSE_MS = 1000;
/** The codes of TLS and of certificates that were not verified. */
const REFUSAL = /^(ERR_TLS_|ERR_SSL_|EPROTO$|UNABLE_TO_|INVALID_(CA|PURPOSE)|HOSTNAME_)|CERT|CRL/;
const NO_CONNECTION = /^(ECONNREFUSED|E(HOST|NET)UNREACH|ENOTFOUND|EAI_AGAIN|ETIMEDOUT)$/;

const variable = (name: string) => process.env[name.toLowerCase()] || process.env[name];
/** Without brackets or a trailing dot. */
const nameOf = (url: URL) => url.hostname.replace(/^\[|[\].]$/g, "");
const basic = (login: string) => `Basic ${Buffer.from(unescape(login)).toString("base64")}`;

/** An entry of NO_PROXY is *, a domain, an address or a prefix; perhaps with a port. */
function isExempt(url: URL, entry: string): boolean {
  const host = nameOf(url);
  const [network = "", bits] = entry.split("/");
  if (isIP(network) && isIP(network) === isIP(host)) {
    const family = isIP(host) === 4 ? "ipv4" : "ipv6", list = new BlockList();
    const all = family === "ipv4" ? 32 : 128, length = Number(bits ?? all);
    if (length >= 0 && length <= all) list.addSubnet(network, length, family);
    return list.check(host, family);
  }
  const domain = `.${entry.toLowerCase().replace(/^[*.]+|[[\]]|\.(?=:|$)/g, "")}`;
  const names = [host, `${host}:${url.port || 443}`];
  return entry === "*" || names.some((name) => `.${name}`.endsWith(domain));
}

/** Returns a function for each attempt. The login stays out of the URL, which errors may quote. */
async function proxyFor(url: URL): Promise<() => ClientOptions> {
  const proxy = url.protocol === "wss:" && variable("HTTPS_PROXY");
  const exempt = variable("NO_PROXY")?.split(/[\s,]+/).filter(Boolean) ?? [];
  if (!proxy || exempt.some((entry) => isExempt(url, entry))) return () => ({});
  const { HttpsProxyAgent } = await import("https-proxy-agent");
  const [, scheme = "http://", login, host] = /^(\w+:\/\/)?(?:(.*)@)?([^/?#]*)/s.exec(proxy) ?? [];
  const address = `${scheme}${host}`;
  const headers = login ? { "Proxy-Authorization": basic(login) } : {};
  return () => {
    if (!/^https?:/i.test(scheme) || !URL.canParse(address)) {
      throw new Error("HTTPS_PROXY is invalid; use http://HOST:PORT");
    }
    return { agent: new HttpsProxyAgent(address, { headers }) };
  };
}

/** OpenSSL's check, as in the C library. Behind a proxy, Node.js would check the wrong name. */
function checkName(name: string, { raw }: PeerCertificate): Error | undefined {
  const certificate = new X509Certificate(raw);
  const match = isIP(name) ? certificate.checkIP(name) :
    certificate.checkHost(name, { partialWildcards: false });
  return match ? undefined : Object.assign(
    new Error(`${name} is not in the certificate`), { code: "ERR_TLS_CERT_ALTNAME_INVALID" });
}

/** Returns a function for each attempt, which reads the files again. */
function tlsFor(url: URL, given: TlsOptions): () => object {
  const files = new Map(url.hash.slice(1).split("&").filter(Boolean).map((setting) => {
    const [, name, file] = /^(ca|cert|key)=(.+)/.exec(setting) ?? [];
    if (!name || !file) throw new TypeError("a setting is not ca=FILE, cert=FILE or key=FILE");
    return [name, resolve(unescape(file))];
  }));
  if (url.protocol !== "wss:") {
    if (files.size !== 0) throw new TypeError("certificates need wss://");
    return () => ({});
  }
  const usual = process.env.SSL_CERT_FILE, name = nameOf(url);
  if (usual && !files.has("ca") && given.ca === undefined) files.set("ca", resolve(usual));
  const read = (kind: keyof TlsOptions) => {
    const text = given[kind], file = files.get(kind);
    return file ? readFileSync(file) : text && Buffer.from(text);
  };
  let last: { contents: string; context: SecureContext } | undefined;
  return () => {
    const ca = read("ca"), cert = read("cert"), key = read("key") ?? cert;
    if (ca !== undefined && !ca.includes("CERTIFICATE-----")) {
      throw new Error("the CA certificates are not in PEM format");
    }
    const contents = [ca, cert, key].join();
    if (last?.contents !== contents) {
      const trust = { ca, allowPartialTrustChain: ca !== undefined };
      const context = createSecureContext({ ...trust, cert, key, minVersion: "TLSv1.3" });
      last = { contents, context };
    }
    return {
      secureContext: last.context, rejectUnauthorized: true, servername: isIP(name) ? "" : name,
      checkServerIdentity: (_: string, shown: PeerCertificate) => checkName(name, shown),
    };
  };
}

function failureOfError({ code = "" }: SocketError): Failure {
  if (REFUSAL.test(code)) return Failure.Refuses;
  return NO_CONNECTION.test(code) ? Failure.Absent : Failure.Unclear;
}

function failureOfStatus(status: number): Failure {
  if (status === 429 || status === 503) return Failure.Busy;
  return status >= 500 || status === 408 ? Failure.Unclear : Failure.Refuses;
}

function listenTo(socket: WebSocket, listener: GateListener): Socket {
  socket.on("open", () => listener.opened());
  socket.on("message", (data: Buffer, isBinary) => isBinary && listener.message(data));
  socket.on("pong", () => listener.message(new Uint8Array()));
  socket.on("close", (code) => listener.ended(`closed with the code ${code}`, Failure.Unclear));
  socket.on("error", (error: SocketError) => listener.ended(
    error.reason ?? (error.message.trim() || String(error.code)), failureOfError(error)));
  socket.on("unexpected-response", (_, { statusCode = 0, statusMessage }) => listener.ended(
    `the HTTP response is ${statusCode} ${statusMessage}`, failureOfStatus(statusCode)));
  return {
    // The library keeps the bytes themselves if its random mask is zero.
    send: (data) => socket.readyState === socket.OPEN && socket.send(Buffer.from(data)),
    queued: () => socket.bufferedAmount,
    ping: () => socket.readyState === socket.OPEN && socket.ping(),
    close(code) {
      socket.close(code);
      setTimeout(() => socket.terminate(), CLOSE_MS).unref();
    },
  };
}

export async function gateOf(url: URL, tls: TlsOptions): Promise<Dial> {
  const { WebSocket } = await import("ws"); // agents on UDP start faster without it
  const secure = tlsFor(url, tls), proxy = await proxyFor(url), { username, password } = url;
  const headers: Record<string, string> =
    username || password ? { Authorization: basic(`${username}:${password}`) } : {};
  return (address, listener) => listenTo(new WebSocket(address, {
    ...secure(), ...proxy(), headers, perMessageDeflate: false, maxPayload: MESSAGE_BYTES_MAX,
  }), listener);
}
