// SPDX-License-Identifier: BSD-3-Clause
// What the package has on each platform.
import * as errors from "./errors.js";

export {
  Closed, Failed, Forbidden, GateRefused, Gone, IdentityError, IdInUse, Incomplete, NoAnswer,
  NoProvider, PosthasteError, RateLimited, Refused, TooLarge, Undelivered, UnknownAgent,
  Unsupported, type Unsent,
} from "./errors.js";
export type { Message } from "./message.js";
export type * from "./types.js";

// `error.name` comes from the class name, which an application's minifier may change.
for (const [name, exported] of Object.entries(errors)) {
  if (typeof exported === "function") Object.defineProperty(exported, "name", { value: name });
}
