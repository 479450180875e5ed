// SPDX-License-Identifier: BSD-3-Clause
// An ES module and a CommonJS module must see the same Agent type.
import type { Agent } from "posthaste";

import { openAsTenant } from "../typed.js";

export const open: () => Promise<Agent> = openAsTenant;
