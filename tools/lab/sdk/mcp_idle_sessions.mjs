// SPDX-License-Identifier: BSD-3-Clause
// Opens a session for each of `ways`, lets the test act, and prints the outcome of a call in each.
import { Session } from "./mcp_session.mjs";
import { finish, outcome, ready, settings } from "./script.mjs";

const sessions = [];
for (const way of settings.ways) sessions.push(await new Session().open(way));
await ready();
finish(await Promise.all(sessions.map((session) => outcome(() => session.echo("back")))));
