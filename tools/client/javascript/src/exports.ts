// SPDX-License-Identifier: BSD-3-Clause
// What the package has on each platform.
export {
  Closed, Failed, Forbidden, GateRefused, Gone, IdentityError, IdInUse, NoAnswer, NoProvider,
  PosthasteError, RateLimited, Refused, TooLarge, Undelivered, UnknownAgent, Unsupported,
  type Unsent,
} from "./errors.js";
export type { Message } from "./message.js";
export type * from "./types.js";
