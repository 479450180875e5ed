// SPDX-License-Identifier: BSD-3-Clause
import { sendRequests } from "./requests.mjs";

// The comma must not split the URL into two addresses.
globalThis.result = sendRequests(new URL("wss://localhost:4748/?scope=a,b")).catch(String);
