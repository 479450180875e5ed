// SPDX-License-Identifier: BSD-3-Clause
// The status page: asks the router once a second and shows its answers.
// Agents choose their names, so values reach the document only as text nodes.
"use strict";

const REFRESH_MS = 1000;
const PATIENCE_MS = 5000;
const CHART_MS_MIN = 120000;
const FOUND_MAX = 100;
const SEARCH_REQUESTS = 50; // in one refresh
const SERIES = ["received", "transmitted", "dropped"];

const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;
// Any member of the cluster can announce any tag, so only ADDRESS:PORT becomes a link.
const HTTP_ADDRESS = /^([0-9.]+|\[[0-9a-f:.]+\]):[0-9]+$/i;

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

function routerLink(name) {
  const href = statusPages.get(name);
  return href ? Object.assign(element("a", "", name), { href }) : name ?? "";
}

/** A column is [title, key, style]. With the style "state", the value chooses the colour. With
    "router", it is a link to that router's page. `rowStyle` gives the class of a row. */
function showTable(id, rows, columns, rowStyle = () => "") {
  const cell = (row, [, key, style = ""]) => element("td", style === "state" ? row[key] : style,
    style === "router" ? routerLink(row[key]) : (row[key] ?? "").toLocaleString());
  const head = columns.map(([title, , style = ""]) => element("th", style, title));
  const body = rows.map((row) =>
    element("tr", rowStyle(row), ...columns.map((column) => cell(row, column))));
  fill(id, rows.length ? [element("tr", "", ...head), ...body]
    : [element("tr", "", element("td", "none", "None"))]);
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

function showChart(ports, history) {
  const spanMs = Math.max(CHART_MS_MIN, history[0]?.ago_ms ?? 0);
  const rateOf = (row, name) => row[`${name}_per_second`];
  const peak = Math.max(1, ...history.flatMap((row) => SERIES.map((name) => rateOf(row, name))));
  const line = (name) => shape("polyline", {
    class: name,
    points: history.map((row) =>
      [600 - row.ago_ms / spanMs * 600, 150 - rateOf(row, name) / peak * 130]).join(" "),
  });
  const total = (name) => ports.reduce((sum, port) => sum + rateOf(port, name), 0);
  fill("totals", SERIES.map((name) =>
    element("span", name, `${total(name).toLocaleString()} ${name}`)));
  fill("chart", [
    ...[20, 150].map((y) => shape("polyline", { class: "axis", points: `0,${y} 600,${y}` })),
    shape("text", { class: "none", y: 14 }, peak.toLocaleString()),
    shape("text", { class: "none", y: 166 }, `${Math.round(spanMs / 60000)} minutes ago`),
    shape("text", { class: "none", x: 600, y: 166, "text-anchor": "end" }, "now"),
    ...SERIES.map(line),
  ]);
}

function nodeOfRouter(router) {
  const node = { name: router.router, note: `by ${router.port}` };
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
  return nodes.map((node) => ({ ...node, href: statusPages.get(node.name) }));
}

/** Edge ports on the left, this router in the middle, the other routers on the right. */
function showMap(name, ports, right) {
  const left = ports.filter((port) => port.role === "edge").map((port) =>
    ({ name: port.name, state: port.state, note: "edge port" }));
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
    const drawn = box(x, y, node.name, `${node.state}, ${node.note}`, node.state);
    return [shape("polyline", { class: node.state, points }),
      node.href ? shape("a", { href: node.href }, drawn) : drawn];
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

function showBonds(members) {
  byId("bonds-section").hidden = members.length === 0;
  showTable("bonds", members, [
    ["Port", "port"], ["Mode", "mode"], ["Member", "member"], ["State", "state", "state"],
    ["LACP partner", "partner", "id"], ["Mbit/s", "link_mbps", "number"],
    ["Failures", "failures", "number"], ["Received", "received", "number"],
    ["Transmitted", "transmitted", "number"],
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

function showCapabilities({ capabilities, next }) {
  const rows = capabilities.map((row) =>
    ({ ...row, note: row.available === 0 ? "no provider is available" : "" }));
  showTable("capabilities", rows, [
    ["Capability", "capability", "text"], ["Providers", "providers", "number"],
    ["Available", "available", "number"], ["Here", "available_here", "number"],
    ["", "note", "text"],
  ], (row) => row.note && "critical");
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
      const note = page.next ? "There may be more; type more of the name." : "";
      search = { text, after: "", soFar: [], last: { rows: search.soFar, note } };
      break;
    }
  }
  return search.last ?? { rows: search.soFar, note: "Searching…" };
}

async function findById(id) {
  try {
    const agent = await ask(`show/agent?agent=${id}`);
    return { rows: [{ ...agent, capability_count: agent.capabilities.join(", ") }], note: "" };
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
  const providers = offered.providers.map((provider) =>
    ({ ...shown.find((row) => row.agent === provider.agent), ...provider }));
  const found = [...rows, ...shown.filter(matches), ...providers].filter((row, i, all) =>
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
    ["Agent", "agent", "id"], ["Name", "name", "text"], ["State", "state", "state"],
    ...wanted ? [["Router", "router", "router"]] : [],
    ["Port", "port"], ["Address", "address"], ["Capabilities", "capability_count", "number"],
  ]);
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
    addresses: port.addresses.join(", "),
  }));
  showVersion(version);
  showStatus(health.status, health.status, health.findings);
  showChart(ports, history);
  showMap(version.name, ports, nodesOfRouters(routers, peers ?? []));
  showPorts(ports);
  showBonds(bonds);
  showDrops(drops.drops, rates.drops);
  showTable("left", fast.left.sort((a, b) => b.frames - a.frames),
    [["Port", "port"], ["Reason", "reason"], ["Total", "frames", "number"]]);
  for (const table of ["senders", "receivers"]) {
    showTable(table, top[table], [
      ["Agent", "agent", "id"], ["Name", "name", "text"], ["Router", "router", "router"],
      ["Frames/s", "frames_per_second", "number"],
    ]);
  }
  showCapabilities(capabilities);
  showTable("log", log.reverse(),
    [["Time", "time", "id"], ["Level", "level", "state"], ["Message", "message", "text"]]);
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
    const text = `The router does not answer, so the values below are old: ${error.message}`;
    showStatus("unreachable", "critical", [{ status: "critical", text }]);
  }
  clearTimeout(timer);
  timer = setTimeout(refresh, REFRESH_MS);
}

refresh();
