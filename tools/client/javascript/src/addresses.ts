// SPDX-License-Identifier: BSD-3-Clause
// Splits lists of routers, and removes credentials from addresses, as ../c/frames/router_text.h.
import type { Addresses, Query } from "./types.js";

const ENDPOINT = String.raw`(?:\[[^\]@/?#&;=, ]*\]|[^:@/?#&;=, ]*)(?::\d+)?`;
const AUTHORITY = new RegExp(`^${ENDPOINT}(?:[/?#]|$)`);
const NEXT_ROUTER = new RegExp(
  String.raw`^(?:wss?://|(?:\d+(?:\.\d+){3}|(?=[^, ]*:)${ENDPOINT})(?:[, ]|$))`, "i");
const REST_OF_LOGIN = /^(?:(?!:\/\/)[^@])*@/;

/** A comma or a space may also be part of a query string or a password. */
function split(list: string): string[] {
  const items: string[] = [];
  for (const { 0: whole, 1: word = "", index } of list.matchAll(/[, ]*([^, ]+)/g)) {
    const last = items.at(-1), rest = word + list.slice(index + whole.length);
    const isInQuery = last?.includes("?") && !last.includes("#") && !NEXT_ROUTER.test(rest);
    items.push(last && (isInQuery || REST_OF_LOGIN.test(rest)) ? `${items.pop()}${whole}` : word);
  }
  return items;
}

export function addressesOf(given: Addresses): string[] {
  return [given].flat().flatMap((address) => {
    if (typeof address === "string") return address.replace(/\s/g, " ").split(", ").flatMap(split);
    // `instanceof URL` would reject a URL from another frame or a polyfill.
    if (/^wss?:\/\//.test(address?.href)) return address.href;
    throw new TypeError("an address must be a string, or a URL with the scheme wss: or ws:");
  });
}

/** For errors: without login, query and fragment. */
export function labelOf(address: string): string {
  const [, scheme = "", login, rest = ""] =
    /^([^:@/?#&;=, ]{0,16}:\/\/)?([^/?#]*@)?(.*)/s.exec(address) ?? [];
  const hasSign = rest.includes("@");
  const isUnclear = scheme ? !AUTHORITY.test(rest) || (hasSign && login) : hasSign;
  return scheme + (isUnclear ? "..." : rest.replace(/[?#&;=].*/s, ""));
}

/** Errors of the platform or the application may quote a URL. */
export function withoutCredentials(text: string): string {
  return text.replace(/\/\/\S*@/g, "//").replace(/\?\S+/g, "");
}

export function urlOf(address: string): URL {
  try {
    if (!address.includes(" ")) return new URL(address);
  } catch {
    // That error contains the whole address.
  }
  throw new TypeError(`${labelOf(address)}: invalid URL; use wss://HOST:PORT/PATH`);
}

/** The URL of one connection: without the fragment, and with `query` after its own query string. */
export function withQuery(url: URL, query: Query): string {
  const result = new URL(url);
  const added = typeof query === "string" ? query.trim().replace(/^\?/, "") :
    new URLSearchParams(query).toString();
  result.search = [url.search, added].filter(Boolean).join("&");
  result.hash = "";
  return result.href;
}

/** The eight groups of an IPv6 address, or of the IPv4-mapped form of an IPv4 address. */
export function groupsOf(address: string): number[] {
  const ipv6 = address.includes(":") ? address.replace(/%.*/, "") : `::ffff:${address}`;
  const [head = [], tail = []] = new URL(`ws://[${ipv6}]`).hostname.slice(1, -1).split("::")
    .map((part) => part.split(":").filter(Boolean).map((group) => parseInt(group, 16)));
  return [...head, ...Array<number>(8 - head.length - tail.length).fill(0), ...tail];
}
