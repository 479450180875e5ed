// SPDX-License-Identifier: BSD-3-Clause
// The status page: asks the router once a second and shows its answers.
// Agents choose their names, so values reach the document only as text nodes.
"use strict";

const REFRESH_MS = 1000;
const PATIENCE_MS = 5000;
const CHART_POINTS = 120;
const SERIES = ["received", "transmitted", "dropped"];

const chartRows = [];
const cursors = { agents: "", capabilities: "" };
const byId = (id) => document.getElementById(id);

/** The router has answered with an error. */
class Refusal extends Error {}

async function ask(path) {
  const response = await fetch(path, { signal: AbortSignal.timeout(PATIENCE_MS) });
  if (response.headers.get("Content-Type") !== "application/json") {
    throw new Error(await response.text());
  }
  const answer = await response.json();
  if (!response.ok) throw new Refusal(answer.error.message);
  return answer;
}

/** The current page of a long table, or the first one if the cursor is out of date. */
async function askPage(table) {
  const after = cursors[table] && `?after=${encodeURIComponent(cursors[table])}`;
  try {
    return await ask(`show/${table}${after}`);
  } catch (error) {
    if (!after || !(error instanceof Refusal)) throw error;
    cursors[table] = "";
    return askPage(table);
  }
}

function element(tag, className, ...children) {
  const node = document.createElement(tag);
  node.className = className;
  node.append(...children);
  return node;
}

function shape(tag, attributes, ...children) {
  const node = document.createElementNS(byId("map").namespaceURI, tag);
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
  node.append(...children);
  return node;
}

/** Leaves the node alone while text in it is selected, so that ids can be copied. */
function fill(id, children) {
  const selection = getSelection();
  if (selection.isCollapsed || !byId(id).contains(selection.anchorNode)) {
    byId(id).replaceChildren(...children);
  }
}

/** A column is [title, key, style]. With the style "state", the value chooses the colour. */
function showTable(id, rows, columns) {
  const cell = (row, [, key, style = ""]) =>
    element("td", style === "state" ? row[key] : style, (row[key] ?? "").toLocaleString());
  const head = columns.map(([title, , style = ""]) => element("th", style, title));
  const body = rows.map((row) => columns.map((column) => cell(row, column)));
  const lines = rows.length ? [head, ...body] : [[element("td", "none", "None")]];
  fill(id, lines.map((cells) => element("tr", "", ...cells)));
}

function showPages(table, next) {
  const buttons = byId(`${table}-pages`);
  const [toFirst, toNext] = buttons.children;
  buttons.hidden = !cursors[table] && !next;
  toFirst.disabled = !cursors[table];
  toNext.disabled = !next;
  toFirst.onclick = () => { cursors[table] = ""; refresh(); };
  toNext.onclick = () => { cursors[table] = next; refresh(); };
}

function showStatus(text, style, findings) {
  Object.assign(byId("status"), { textContent: text, className: style });
  document.title = `${byId("name").textContent}: ${text}`;
  fill("findings", findings.map((finding) => element("li", finding.status, finding.text)));
}

function showVersion({ name, version, uptime_ms: uptime }) {
  const minutes = Math.floor(uptime / 60000);
  const [days, hours] = [Math.floor(minutes / 1440), Math.floor(minutes / 60) % 24];
  fill("name", [name]);
  fill("version", [`Posthaste ${version}, up ${days} d ${hours} h ${minutes % 60} min`]);
}

function showChart(ports) {
  const sums = SERIES.map((name) =>
    ports.reduce((sum, port) => sum + port[`${name}_per_second`], 0));
  if (chartRows.unshift(sums) > CHART_POINTS) chartRows.pop();
  const peak = Math.max(1, ...chartRows.flat());
  const line = (name, series) => shape("polyline", {
    class: name,
    points: chartRows.map((row, age) =>
      [600 - age * 600 / CHART_POINTS, 150 - row[series] / peak * 130]).join(" "),
  });
  fill("totals", SERIES.map((name, i) =>
    element("span", name, `${sums[i].toLocaleString()} ${name}`)));
  fill("chart", [
    ...[20, 150].map((y) => shape("polyline", { class: "axis", points: `0,${y} 600,${y}` })),
    shape("text", { class: "none", y: 14 }, peak.toLocaleString()),
    shape("text", { class: "none", y: 166 }, "2 minutes ago"),
    ...SERIES.map(line),
  ]);
}

function stateOf(router) {
  if (router.withdrawn) return "withdrawn";
  if (router.out) return "down";
  return router.on_second_path ? router.second_path : router.path;
}

/** Edge ports on the left, this router in the middle, the other routers on the right. */
function showMap(name, ports, routers) {
  const left = ports.filter((port) => port.role === "edge").map((port) =>
    ({ name: port.name, state: port.state, note: "edge port" }));
  const right = routers.map((router) =>
    ({ name: router.router, state: stateOf(router), note: `by ${router.port}` }));
  const height = 50 * Math.max(left.length, right.length, 3);
  const middle = Math.min(height / 2, 150);
  const label = (x, y, text) => shape("text", { x, y, "text-anchor": "middle" },
    text.length > 22 ? `${text.slice(0, 21)}…` : text);
  const box = (x, y, title, note, state) => shape("g", { class: state },
    shape("title", {}, `${title}: ${note}`),
    shape("rect", { x: x - 80, y: y - 20, width: 160, height: 40, rx: 6 }),
    label(x, y - 3, title), label(x, y + 12, note));
  const column = (nodes, x, side) => nodes.flatMap((node, i) => {
    const y = (i + 0.5) * height / nodes.length;
    const points = `${x - side * 80},${y} ${300 + side * 80},${middle}`;
    return [shape("polyline", { class: node.state, points }),
      box(x, y, node.name, `${node.state}, ${node.note}`, node.state)];
  });
  byId("map").setAttribute("viewBox", `0 0 600 ${height}`);
  fill("map", [...column(left, 82, -1), ...column(right, 518, 1),
    box(300, middle, name, "this router", "received")]);
}

function showPorts(ports) {
  showTable("ports", ports, [
    ["Port", "name"], ["State", "state", "state"], ["Role", "role"], ["Addresses", "addresses"],
    ["Received/s", "received_per_second", "number"], ["Bit/s in", "rx_bits_per_second", "number"],
    ["Transmitted/s", "transmitted_per_second", "number"],
    ["Bit/s out", "tx_bits_per_second", "number"], ["Dropped/s", "dropped_per_second", "number"],
    ["Missed", "missed", "number"], ["Fast path, %", "share_percent", "number"],
  ]);
}

function showDrops(totals, rates) {
  const rateOf = (drop) => rates.find((rate) =>
    rate.port === drop.port && rate.reason === drop.reason)?.dropped_per_second ?? 0;
  const rows = totals.map((drop) => ({ ...drop, rate: rateOf(drop) }));
  showTable("drops", rows.sort((a, b) => b.rate - a.rate || b.frames - a.frames), [
    ["Port", "port"], ["Reason", "reason"], ["Frames/s", "rate", "number"],
    ["Total", "frames", "number"],
  ]);
}

/** The agent whose id is typed in, or else the current page of all agents. */
async function showAgents(page) {
  const wanted = byId("find").value.trim();
  let rows = page.agents;
  let note = "";
  if (wanted) {
    try {
      rows = [await ask(`show/agent?agent=${encodeURIComponent(wanted)}`)];
    } catch (error) {
      [rows, note] = [[], error.message];
    }
  }
  fill("found", [note]);
  fill("agent-count", [page.total.toLocaleString()]);
  showTable("agents", rows, [
    ["Agent", "agent", "id"], ["Name", "name", "text"], ["State", "state", "state"],
    ["Port", "port"], ["Address", "address"],
    wanted ? ["Capabilities", "capabilities"] : ["Capabilities", "capability_count", "number"],
  ]);
  showPages("agents", page.next);
}

async function showAll() {
  const paths = ["check", "show/version", "show/ports", "show/rates", "show/routers", "show/drops",
    "show/fast-path", "show/top?limit=10", "show/log?limit=30"];
  const [health, version, links, rates, routers, drops, fast, top, log, agents, capabilities] =
    await Promise.all([...paths.map(ask), askPage("agents"), askPage("capabilities")]);
  const ports = links.map((port, i) => ({
    ...port, ...rates.ports[i], ...fast.ports[i], state: port.up ? "up" : "down",
    addresses: port.addresses.join(", "),
  }));
  showVersion(version);
  showStatus(health.status, health.status, health.findings);
  showChart(ports);
  showMap(version.name, ports, routers);
  showPorts(ports);
  showDrops(drops.drops, rates.drops);
  showTable("left", fast.left.sort((a, b) => b.frames - a.frames),
    [["Port", "port"], ["Reason", "reason"], ["Total", "frames", "number"]]);
  for (const table of ["senders", "receivers"]) {
    showTable(table, top[table], [
      ["Agent", "agent", "id"], ["Name", "name", "text"],
      ["Frames/s", "frames_per_second", "number"],
    ]);
  }
  showTable("capabilities", capabilities.capabilities, [
    ["Capability", "capability", "text"], ["Providers", "providers", "number"],
    ["Available", "available", "number"], ["Here", "available_here", "number"],
  ]);
  showPages("capabilities", capabilities.next);
  showTable("log", log.reverse(),
    [["Time", "time", "id"], ["Level", "level", "state"], ["Message", "message", "text"]]);
  await showAgents(agents);
}

let timer = 0;

async function refresh() {
  const main = document.querySelector("main");
  try {
    await showAll();
    main.className = "";
  } catch (error) {
    main.className = "stale";
    const text = `The router does not answer, so the values below are old: ${error.message}`;
    showStatus("unreachable", "critical", [{ status: "critical", text }]);
  }
  clearTimeout(timer);
  timer = setTimeout(refresh, REFRESH_MS);
}

refresh();
