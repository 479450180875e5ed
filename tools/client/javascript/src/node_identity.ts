// SPDX-License-Identifier: BSD-3-Clause
// Cryptography by node:crypto, and the files of keys and secrets.
import * as crypto from "node:crypto";
import * as fs from "node:fs";
import { dirname, join, resolve } from "node:path";

import { IdentityError, textOf } from "./errors.js";
import type { Cryptography } from "./platform.js";

const FILE_BYTES_MAX = 64 << 10;
/** What precedes the 32 bytes of a key in DER (RFC 8410). */
const ED25519_PRIVATE = "302e020100300506032b657004220420";
const X25519_PRIVATE = "302e020100300506032b656e04220420";
const X25519_PUBLIC = "302a300506032b656e032100";

const der = (head: string, key: Uint8Array) => Buffer.concat([Buffer.from(head, "hex"), key]);
const privateKey = (head: string, key: Uint8Array) =>
  crypto.createPrivateKey({ key: der(head, key), format: "der", type: "pkcs8" });

export const cryptography: Cryptography = {
  sha256: (data) => crypto.createHash("sha256").update(data).digest(),
  hmac: (key, data) => crypto.createHmac("sha256", key).update(data).digest(),
  publicKey: (key) => crypto.createPublicKey(privateKey(ED25519_PRIVATE, key))
    .export({ format: "der", type: "spki" }).subarray(-32),
  sign: (key, data) => crypto.sign(null, data, privateKey(ED25519_PRIVATE, key)),
  x25519: (scalar, point) => crypto.diffieHellman({
    privateKey: privateKey(X25519_PRIVATE, scalar),
    publicKey: crypto.createPublicKey(
      { key: der(X25519_PUBLIC, point), format: "der", type: "spki" }),
  }),
};

/** Containers get secrets there, read-only, with a mode that their user cannot choose. */
function isMountedSecret(path: string): boolean {
  if (!/^(\/var)?\/run\/secrets\//.test(resolve(path))) return false;
  const real = fs.realpathSync(path);
  const mounts = fs.readFileSync("/proc/self/mounts", "utf8").split("\n").map((line) =>
    line.split(" ")).filter(([, point]) => point === "/" || `${real}/`.startsWith(`${point}/`));
  const innermost = mounts.sort(([, a = ""], [, b = ""]) => a.length - b.length).at(-1);
  return !!innermost?.[3]?.split(",").includes("ro");
}

function readPrivate(path: string): string {
  const file = fs.openSync(path, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
  try {
    const status = fs.fstatSync(file);
    if (!status.isFile() || status.size > FILE_BYTES_MAX) {
      throw new Error("not a regular file of at most 64 KiB");
    }
    if (status.mode & 0o007 && process.platform !== "win32" && !isMountedSecret(path)) {
      throw new Error("other users have access to it; use chmod o-rwx");
    }
    return fs.readFileSync(file, "utf8").replace(/^\uFEFF/, "").replace(/\r\n?/g, "\n");
  } finally {
    fs.closeSync(file);
  }
}

/** The file appears complete. If several processes create it at once, the first key stays. */
function createKeyFile(path: string): void {
  const temporary = join(dirname(path), `.key${crypto.randomUUID()}`);
  const { privateKey } = crypto.generateKeyPairSync("ed25519");
  try {
    fs.writeFileSync(temporary, privateKey.export({ format: "pem", type: "pkcs8" }),
      { mode: 0o600, flag: "wx", flush: true });
    fs.linkSync(temporary, path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
  } finally {
    fs.rmSync(temporary, { force: true });
  }
}

function naming<T>(path: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw new IdentityError(`${path}: ${textOf(error)}`);
  }
}

export const readKeyFile = (path: string): Uint8Array => naming(path, () => {
  if (!fs.lstatSync(path, { throwIfNoEntry: false })) createKeyFile(path);
  const text = readPrivate(path);
  try {
    const key = crypto.createPrivateKey({ key: text, passphrase: "" });
    if (key.asymmetricKeyType === "ed25519") {
      return Buffer.from(key.export({ format: "jwk" }).d ?? "", "base64url");
    }
  } catch { /* OpenSSL's text would not help */ }
  throw new Error("not an Ed25519 private key in PEM format without a password");
});

/** The secret is the first line that is neither blank nor a comment. */
export function secretFileReader(given: string): () => string {
  const path = resolve(given); // the program may change its directory
  return () => naming(path, () => {
    const secret = readPrivate(path).split("\n").map((line) => line.trim())
      .find((line) => line && !line.startsWith("#"));
    if (!secret) throw new Error("the file has no secret");
    return secret;
  });
}
