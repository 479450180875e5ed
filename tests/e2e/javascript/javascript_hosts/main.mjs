// SPDX-License-Identifier: BSD-3-Clause
import { sendRequests } from "./requests.mjs";

sendRequests(process.env.ROUTER).then(console.log);
