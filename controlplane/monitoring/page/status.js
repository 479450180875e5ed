// SPDX-License-Identifier: BSD-3-Clause
// The status page: asks the router once a second and shows its answers.
// Agents choose their names, so values reach the document only as text nodes.
"use strict";

const REFRESH_MS = 1000;
const PATIENCE_MS = 5000;
const CHART_MS_MIN = 120000;
const FOUND_MAX = 100;
const SEARCH_REQUESTS = 50; // in one refresh
const BUSY_PERCENT = 80; // above this, the bar of a worker changes colour
const SERIES = ["received", "transmitted", "dropped"];
// The router lists the capabilities with metrics first: by default, at most 256.
const PAGE_ROWS = { agents: 100, capabilities: 256 };
const FAILING_PERCENT = 5; // the threshold of the error ratio alert
const REQUEST_COLUMNS = [
  ["Queued", "queued", "number"], ["Running", "running", "number"],
  ["Requests/s", "requests_per_second", "number"], ["Failed, %", "failed_percent", "number"],
  ["Mean, ms", "duration_ms_mean", "number"],
];

const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;
// Any member of the cluster can announce any tag, so only ADDRESS:PORT becomes a link.
const HTTP_ADDRESS = /^([0-9.]+|\[[0-9a-f:.]+\]):[0-9]+$/i;
// These characters would reverse the text that follows them.
const BIDI_CONTROLS = /[\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;

let statusPages = new Map(); // URLs, by the name of the router
let inCluster = true; // until the router refuses to show its peers
let search = { text: "" };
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

/** The same, but `otherwise` if the router refuses. */
async function askOr(path, otherwise) {
  try {
    return await ask(path);
  } catch (error) {
    if (error instanceof Refusal) return otherwise;
    throw error;
  }
}

/** The current page of a long table, or the first one if the cursor is out of date. */
async function askPage(table) {
  const after = cursors[table] && `&after=${encodeURIComponent(cursors[table])}`;
  try {
    return await ask(`show/${table}?limit=${PAGE_ROWS[table]}${after}`);
  } catch (error) {
    if (!after || !(error instanceof Refusal)) throw error;
    cursors[table] = "";
    return askPage(table);
  }
}

function escapeBidi(text) {
  return text.replace(BIDI_CONTROLS, (it) => `<U+${it.charCodeAt(0).toString(16).toUpperCase()}>`);
}

function element(tag, className, ...children) {
  const node = document.createElement(tag);
  node.className = className;
  node.append(...children.map((child) => typeof child === "string" ? escapeBidi(child) : child));
  return node;
}

function polyline(className, points) {
  const node = document.createElementNS(byId("lines").namespaceURI, "polyline");
  node.setAttribute("class", className);
  node.setAttribute("points", points.join(" "));
  return node;
}

/** Leaves the node alone while text in it is selected, so that ids can be copied. It also stays
    while nothing changes, so that its links keep the focus. */
function fill(id, children) {
  const node = byId(id);
  const next = node.cloneNode();
  next.append(...children);
  const selection = getSelection();
  if (!node.isEqualNode(next) && (selection.isCollapsed || !node.contains(selection.anchorNode))) {
    node.replaceChildren(...next.childNodes);
  }
}

/** The style sheet cuts a long name off, unless "Full names" is checked. */
function nameBox(name, content = name) {
  return Object.assign(element("div", "name", content), { title: escapeBidi(name) });
}

function routerLink(name) {
  const href = statusPages.get(name);
  return nameBox(name, href ? Object.assign(element("a", "", name), { href }) : name);
}

/** A column is [title, key, style]. With the style "state", the value chooses the colour. With
    "router", it is a link to that router's page. Each item of an array gets its own line. */
function cell(row, [title, key, style = ""]) {
  const show = (value) => {
    if (style === "router") return routerLink(value);
    return ["text", "port", "list"].includes(style) ? nameBox(value) : value.toLocaleString();
  };
  const values = [row[key] ?? ""].flat().filter((value) => value !== "");
  const node = element("td", style === "state" ? row[key] : style, ...values.map(show));
  if (title) node.dataset.label = title;
  return node;
}

/** Turns the rows of a table that is too wide into blocks. They stay so until the window changes,
    because changing numbers would make the layout flicker. */
function stackIfTooWide(table) {
  if (table.offsetWidth > table.parentNode.clientWidth + 1) table.classList.add("stacked");
}

/** `rowStyle` gives the class of a row. */
function showTable(id, rows, columns, rowStyle = () => "") {
  const head = columns.map(([title, , style = ""]) => element("th", style, title));
  const body = rows.map((row) =>
    element("tr", rowStyle(row), ...columns.map((column) => cell(row, column))));
  fill(id, rows.length ? [element("tr", "head", ...head), ...body]
    : [element("tr", "", element("td", "none", "None"))]);
  stackIfTooWide(byId(id));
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

function showVersion({ node, version, uptime_ms: uptime }) {
  const minutes = Math.floor(uptime / 60000);
  const [days, hours] = [Math.floor(minutes / 1440), Math.floor(minutes / 60) % 24];
  fill("name", [node]);
  fill("version", [`Posthaste ${version}, up ${days} d ${hours} h ${minutes % 60} min`]);
}

function showChart(ports, history) {
  const spanMs = Math.max(CHART_MS_MIN, history[0]?.ago_ms ?? 0);
  const rateOf = (row, name) => row[`${name}_per_second`];
  const peak = Math.max(1, ...history.flatMap((row) => SERIES.map((name) => rateOf(row, name))));
  const line = (name) => polyline(name, history.map((row) =>
    [100 - row.ago_ms / spanMs * 100, 100 - rateOf(row, name) / peak * 100]));
  const total = (name) => ports.reduce((sum, port) => sum + rateOf(port, name), 0);
  fill("totals", SERIES.map((name) =>
    element("span", name, `${total(name).toLocaleString()} ${name}`)));
  fill("peak", [peak.toLocaleString()]);
  fill("lines", SERIES.map(line));
  fill("period", [`${Math.round(spanMs / 60000)} minutes ago`, element("span", "", "now")]);
}

function nodeOfRouter(router) {
  const node = { name: router.router, note: `on port ${router.port}` };
  if (router.withdrawn) return { ...node, state: "withdrawn" };
  if (!router.reached) return { ...node, state: "down" };
  if (router.detour) return { ...node, state: "detour", note: `through ${router.detour}` };
  const paths = router.paths_in_use;
  if (paths > 1) return { ...node, state: "up", note: `${paths} paths` };
  if (router.on_second_path) return { ...node, state: router.second_path, note: "second path" };
  return { ...node, state: router.path };
}

/** `peers` has the members of the cluster, also those that no fabric port leads to. */
function nodesOfRouters(routers, peers) {
  const unrouted = peers.filter((peer) => peer.router && !peer.self && peer.status === "alive" &&
    !routers.some((router) => router.router === peer.name));
  const nodes = [...routers.map(nodeOfRouter),
    ...unrouted.map((peer) => ({ name: peer.name, state: "down", note: "no fabric route" }))];
  return nodes.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
}

/** This router, its edge ports and the other routers. The style sheet draws the links. */
function showMap(name, ports, routers) {
  const box = (title, note, state) => element("li", state,
    element("div", "box", title, element("span", "", note)));
  fill("map", [
    element("ul", "self", box(nameBox(name), "this router", "")),
    element("ul", "routers", ...routers.map((router) =>
      box(routerLink(router.name), `${router.state}, ${router.note}`, router.state))),
    element("ul", "edges", ...ports.filter((port) => port.role === "edge").map((port) =>
      box(nameBox(port.name), `${port.state}, edge port`, port.state))),
  ]);
}

function showPorts(ports) {
  showTable("ports", ports, [
    ["Port", "name", "port"], ["State", "state", "state"], ["Role", "role"],
    ["Addresses", "addresses", "list"], ["Link, Mbit/s", "link_mbps", "number"],
    ["Received/s", "received_per_second", "number"], ["Bit/s in", "rx_bits_per_second", "number"],
    ["Transmitted/s", "transmitted_per_second", "number"],
    ["Bit/s out", "tx_bits_per_second", "number"], ["Dropped/s", "dropped_per_second", "number"],
    ["Missed", "missed", "number"], ["Fast path, %", "share_percent", "number"],
  ]);
}

function showWorkers(workers) {
  fill("workers", workers.map((worker) => {
    const { busy_percent: load, received_per_second: received, dropped_per_second: lost } = worker;
    const name = `Worker ${worker.worker}`;
    const bar = Object.assign(element("meter", ""),
      { max: 100, high: BUSY_PERCENT, value: load, ariaLabel: `${name} load` });
    return element("li", "", `${name} `,
      element("strong", load > BUSY_PERCENT ? "warning" : "", `${load}%`), bar,
      element("div", received ? "received" : "none", `${received.toLocaleString()}/s`),
      lost ? element("div", "dropped", `${lost.toLocaleString()}/s dropped`) : "");
  }));
}

function showBonds(members) {
  byId("bonds-section").hidden = members.length === 0;
  showTable("bonds", members, [
    ["Port", "port", "port"], ["Mode", "mode"], ["Member", "member", "list"],
    ["State", "state", "state"], ["LACP partner", "partner", "id"],
    ["Mbit/s", "link_mbps", "number"],
    ["Failures", "failures", "number"], ["Received", "received", "number"],
    ["Transmitted", "transmitted", "number"],
  ]);
}

function showDrops(totals, rates) {
  const rateOf = (drop) => rates.find((rate) =>
    rate.port === drop.port && rate.reason === drop.reason)?.dropped_per_second ?? 0;
  const rows = totals.map((drop) => ({ ...drop, rate: rateOf(drop) }));
  showTable("drops", rows.sort((a, b) => b.rate - a.rate || b.frames - a.frames), [
    ["Port", "port", "port"], ["Reason", "reason"], ["Frames/s", "rate", "number"],
    ["Total", "frames", "number"],
  ]);
}

const isActive = (row) => Boolean(row.queued || row.running) || Number.isFinite(row.failed_percent);
const failureStyle = (row) => row.failed_percent > FAILING_PERCENT ? "warning" : "";

/** Problems come first. */
function showCapabilities({ capabilities, next }) {
  const rows = capabilities.map((row) =>
    ({ ...row, note: row.available === 0 ? "no provider is available" : "" }));
  rows.sort((a, b) => (b.failed_percent ?? 0) - (a.failed_percent ?? 0) ||
    Boolean(b.note) - Boolean(a.note) || (b.queued ?? 0) - (a.queued ?? 0) ||
    isActive(b) - isActive(a));
  showTable("capabilities", rows, [
    ["Capability", "capability", "text"], ["Providers", "providers", "number"],
    ["Available", "available", "number"], ["Local", "available_here", "number"],
    ...REQUEST_COLUMNS, ["", "note", "note"],
  ], (row) => row.note ? "critical" : failureStyle(row));
  showPages("capabilities", next);
}

/** The agents of this router with `text` in their name. A large table takes several refreshes. */
async function findByName(text) {
  if (search.text !== text) search = { text, after: "", soFar: [], last: null };
  for (let i = 0; i < SEARCH_REQUESTS; ++i) {
    const query = new URLSearchParams({ name: text, ...search.after && { after: search.after } });
    const page = await askOr(`show/agents?${query}`, { agents: [] });
    search.soFar.push(...page.agents);
    search.after = page.next;
    if (!page.next || search.soFar.length >= FOUND_MAX) {
      const note = page.next ? "There may be more results; refine the search." : "";
      search = { text, after: "", soFar: [], last: { rows: search.soFar, note } };
      break;
    }
  }
  return search.last ?? { rows: search.soFar, note: "Searching…" };
}

async function findById(id) {
  try {
    return { rows: [await ask(`show/agent?agent=${id}`)], note: "" };
  } catch (error) {
    if (error instanceof Refusal) return { rows: [], note: error.message };
    throw error;
  }
}

/** Agents by id, name or capability. `shown` are the agents that the page has elsewhere. */
async function findAgents(text, shown) {
  const { rows, note } = await (UUID.test(text) ? findById(text) : findByName(text));
  const part = text.toLowerCase();
  const matches = (row) => [row.agent, row.name].some((it) => it?.toLowerCase().includes(part));
  const offered = await askOr(`show/capability/${encodeURIComponent(text)}?all`, { providers: [] });
  const providers = offered.providers.map((provider) => {
    const known = [...rows, ...shown].find((row) => row.agent === provider.agent);
    return { ...known, ...provider, name: provider.name ?? known?.name };
  });
  const found = [...providers, ...rows, ...shown.filter(matches)].filter((row, i, all) =>
    all.findIndex((other) => other.agent === row.agent) === i);
  return { rows: found, note: note || (found.length ? "" : "No such id, name or capability.") };
}

/** The agents that were asked for, or else the current page of all agents. */
async function showAgents(page, talkers) {
  const wanted = byId("find").value.trim();
  const { rows, note } = wanted ? await findAgents(wanted, [...page.agents, ...talkers])
    : { rows: page.agents, note: "" };
  fill("found", [note]);
  fill("agent-count", [page.total.toLocaleString()]);
  showTable("agents", rows, [
    ["Name", "name", "text"], ["Agent", "agent", "id"], ["State", "state", "state"],
    ...wanted ? [["Router", "router", "router"]] : [],
    ["Port", "port", "port"], ["Address", "address"],
    rows[0]?.capabilities ? ["Capabilities", "capabilities", "list"]
      : ["Capabilities", "capability_count", "number"],
    ...rows.some(isActive) ? REQUEST_COLUMNS : [],
  ], failureStyle);
  showPages("agents", page.next);
  byId("agents-pages").hidden ||= Boolean(wanted);
}

async function showAll() {
  const paths = ["check", "show/version", "show/ports", "show/rates", "show/rate-history",
    "show/routers", "show/drops", "show/fast-path", "show/top?limit=10", "show/log?limit=30",
    "show/bonds"];
  const [health, version, links, rates, history, routers, drops, fast, top, log, bonds, agents,
    capabilities, { peers }] = await Promise.all([...paths.map(ask), askPage("agents"),
    askPage("capabilities"), inCluster && askOr("show/peers?limit=1000", {})]);
  inCluster = Boolean(peers);
  statusPages = new Map(peers?.filter((peer) => HTTP_ADDRESS.test(peer.tags.http))
    .map((peer) => [peer.name, `http://${peer.tags.http}/`]));
  const ports = links.map((port, i) => ({
    ...port, ...rates.ports[i], ...fast.ports[i], state: port.up ? "up" : "down",
  }));
  showVersion(version);
  showStatus(health.status, health.status, [...health.findings,
    ...health.advice.map(({ text }) => ({ status: "advice", text: `Advice: ${text}` }))]);
  showChart(ports, history);
  showMap(version.node, ports, nodesOfRouters(routers, peers ?? []));
  showPorts(ports);
  showBonds(bonds);
  showWorkers(rates.workers);
  showDrops(drops.drops, rates.drops);
  showTable("left", fast.left.sort((a, b) => b.frames - a.frames),
    [["Port", "port", "port"], ["Reason", "reason"], ["Total", "frames", "number"]]);
  for (const table of ["senders", "receivers"]) {
    showTable(table, top[table], [
      ["Name", "name", "text"], ["Agent", "agent", "id"], ["Router", "router", "router"],
      ["Frames/s", "frames_per_second", "number"],
    ]);
  }
  showCapabilities(capabilities);
  showTable("log", log.reverse(),
    [["Time", "time", "time"], ["Level", "level", "state"], ["Message", "message", "message"]]);
  await showAgents(agents, [...top.senders, ...top.receivers]);
}

let timer = 0;

async function refresh() {
  const main = document.querySelector("main");
  try {
    await showAll();
    main.className = "";
  } catch (error) {
    main.className = "stale";
    inCluster = true; // it may start with another configuration
    const text = `The router is not responding; the values below are stale: ${error.message}`;
    showStatus("unreachable", "critical", [{ status: "critical", text }]);
  }
  clearTimeout(timer);
  timer = setTimeout(refresh, REFRESH_MS);
}

addEventListener("resize", () => {
  for (const table of document.querySelectorAll("table")) {
    table.classList.remove("stacked");
    stackIfTooWide(table);
  }
});
refresh();
