// SPDX-License-Identifier: BSD-3-Clause
// Operations: commands that show counters and ports.
#include <rte_ethdev.h>
#include <rte_lcore.h>
#include <rte_version.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "controlplane/config/port_addresses.h"
#include "controlplane/operations.h"
#include "controlplane/process/eal.h"
#include "controlplane/process/version.h"
#include "routing/frame/drop.h"
#include "routing/frame/message.h"

namespace posthaste::controlplane {

namespace {

using dataplane::Counter;
using dataplane::PortCounters;

constexpr std::array<std::pair<const char*, Counter PortCounters::*>, 12> kPortCells = {{
    {"received", &PortCounters::received},
    {"received_bytes", &PortCounters::received_bytes},
    {"resubmitted", &PortCounters::resubmitted},
    {"copied", &PortCounters::copied},
    {"sent", &PortCounters::sent},
    {"punted", &PortCounters::punted},
    {"dropped", &PortCounters::dropped},
    {"answered", &PortCounters::answered},
    {"answers_suppressed", &PortCounters::answers_suppressed},
    {"transmitted", &PortCounters::transmitted},
    {"transmitted_bytes", &PortCounters::transmitted_bytes},
    {"tx_discarded", &PortCounters::tx_discarded},
}};

// One counter of a port, summed over all workers.
std::uint64_t sum(const Router& router,
                  const CounterBase& base,
                  std::size_t port,
                  Counter PortCounters::*cell) {
    std::uint64_t total = 0;
    for (const auto& worker : router.workers) {
        total += base.since(worker->counters().port[port].*cell);
    }
    return total;
}

// One counter of a worker, summed over all ports.
std::uint64_t sum(const dataplane::Worker& worker,
                  const CounterBase& base,
                  Counter PortCounters::*cell) {
    std::uint64_t total = 0;
    for (const PortCounters& port : worker.counters().port) {
        total += base.since(port.*cell);
    }
    return total;
}

// The counters of a device begin at 0 when it is reset.
std::uint64_t device_count(std::uint64_t now, std::uint64_t base) {
    return now >= base ? now - base : now;
}

Json ratio(std::uint64_t part, std::uint64_t whole) {
    if (whole == 0) {
        return nullptr;
    }
    const double value = static_cast<double>(part) / static_cast<double>(whole);
    return static_cast<double>(static_cast<std::int64_t>(value * 100 + 0.5)) / 100;
}

// null: there are no such drops, and `all` is false.
Json drop_row(
    const Router& router, const CounterBase& base, std::size_t port, std::size_t reason, bool all) {
    Json lcores = Json::array();
    std::uint64_t frames =
        router.counters.port[port].drops[reason] - base.control[port].drops[reason];
    if (frames > 0) {
        lcores.push_back({{"lcore", rte_get_main_lcore()}, {"frames", frames}});
    }
    for (const auto& worker : router.workers) {
        const std::uint64_t here = base.since(worker->counters().port[port].drops[reason]);
        if (here > 0) {
            lcores.push_back({{"lcore", lcore_of_worker(worker->id())}, {"frames", here}});
        }
        frames += here;
    }
    if (frames == 0 && !all) {
        return nullptr;
    }
    const routing::ErrorCode error = routing::error_of(static_cast<routing::Drop>(reason));
    return {{"port", router.config.ports[port].name},
            {"reason", routing::kDropNames[reason]},
            {"error",
             error == routing::ErrorCode::none
                 ? Json(nullptr)
                 : Json(routing::kErrorNames[static_cast<std::size_t>(error)])},
            {"frames", frames},
            {"lcores", lcores}};
}

}  // namespace

Operations::Operations(Router& router, ControlLoop& control_loop, std::optional<LogLevel> log_level)
    : router_(router),
      control_loop_(control_loop),
      log_level_(log_level),
      last_busy_(router.workers.size()),
      stalls_(router.workers.size()) {
    if (router.cluster != nullptr) {
        cluster_.emplace(router);
    }
}

std::vector<std::string> Operations::names(ValueKind kind) const {
    std::vector<std::string> names;
    const auto add = [&names](const auto& named) { names.push_back(named.name); };
    if (kind == ValueKind::port) {
        std::ranges::for_each(router_.config.ports, add);
    } else if (kind == ValueKind::router) {
        for (const RouterSlot& slot : router_.router_table->routers()) {  // also of the cluster
            if (slot.used) {
                add(slot.config);
            }
        }
    } else if (const auto policies = router_.policies.current();
               kind == ValueKind::policy && policies != nullptr) {
        std::ranges::for_each(policies->policies(), add);
    }
    return names;
}

Json Operations::port_row(std::size_t index, const CounterBase& base) const {
    const PortConfig& config = router_.config.ports[index];
    const PortSlot& slot = router_.ports[index];
    const ControlPortCounters& control = router_.counters.port[index];
    Json addresses = Json::array();
    for (const routing::Prefix& prefix : config.addresses) {
        addresses.push_back(prefix.to_text());
    }
    Json gateways = Json::array();
    for (const auto& gateway : {config.gateway, config.gateway6}) {
        if (gateway.has_value()) {
            gateways.push_back(gateway->to_text());
        }
    }
    Json link_mbps = nullptr;
    rte_eth_link link{};
    if (slot.device->link_up() && rte_eth_link_get_nowait(slot.device->ethdev(), &link) == 0 &&
        link.link_speed != RTE_ETH_SPEED_NUM_UNKNOWN) {
        link_mbps = link.link_speed;
    }
    const dataplane::PortStats device = slot.device->stats();
    Json row = {{"name", config.name},
                {"index", index},
                {"device", config.device},
                {"driver", slot.device->driver()},
                {"role", config.role == dataplane::Role::edge ? "edge" : "fabric"},
                {"addresses", addresses},
                {"gateways", gateways},
                {"mac", slot.device->mac().to_text()},
                {"vlan", config.vlan == 0 ? Json(nullptr) : Json(config.vlan)},
                {"mtu", slot.mtu},
                {"up", slot.up},
                {"link", slot.device->link_up()},
                {"link_mbps", link_mbps},
                {"rx_queues", slot.device->rx_queues()},
                {"tx_queues", slot.device->tx_queues()}};
    for (const auto& [name, cell] : kPortCells) {
        row[name] = sum(router_, base, index, cell);
    }
    row["tx_backlog"] = sum(router_, base, index, &PortCounters::backlog);
    row["control_consumed"] = control.consumed - base.control[index].consumed;
    row["control_resubmitted"] = control.resubmitted - base.control[index].resubmitted;
    row["control_dropped"] = control.dropped - base.control[index].dropped;
    row["control_originated"] = control.originated - base.control[index].originated;
    row["missed"] = device_count(device.rx_missed, base.devices[index].rx_missed);
    row["rx_errors"] = device_count(device.rx_errors, base.devices[index].rx_errors);
    row["no_mbuf"] = device_count(device.rx_no_mbuf, base.devices[index].rx_no_mbuf);
    row["tx_errors"] = device_count(device.tx_errors, base.devices[index].tx_errors);
    row["reconnects"] = slot.reconnect.restarts();
    return row;
}

Outcome Operations::show_ports() {
    Json rows = Json::array();
    for (std::size_t i = 0; i < router_.ports.size(); ++i) {
        rows.push_back(port_row(i, cleared_));
    }
    return rows;
}

Outcome Operations::show_shared_addresses() {
    constexpr std::array<std::string_view, 3> kStates = {"initialize", "backup", "master"};
    Json rows = Json::array();
    for (std::size_t i = 0; i < router_.ports.size(); ++i) {
        const VirtualRouter* const shared = router_.shared_addresses.virtual_router(i);
        if (shared == nullptr) {
            continue;
        }
        const PortConfig& port = router_.config.ports[i];
        const auto server = router_.shared_addresses.server(i);
        const SharedAddressCounters& counters = router_.shared_addresses.counters(i);
        rows.push_back({{"port", port.name},
                        {"address", port.shared_address->to_text()},
                        {"id", virtual_router_id(port)},
                        {"state", kStates[static_cast<std::size_t>(shared->state())]},
                        {"priority", shared->options().priority},
                        {"served_by", server ? Json(server->to_text()) : Json(nullptr)},
                        {"times_served", counters.times_served},
                        {"advertisements_sent", counters.advertisements_sent},
                        {"advertisements_received", counters.advertisements_received},
                        {"advertisements_refused", counters.advertisements_refused}});
    }
    return rows;
}

Json Operations::control_row() const {
    ControlPortCounters all;
    for (std::size_t i = 0; i < router_.ports.size(); ++i) {
        const ControlPortCounters& port = router_.counters.port[i];
        all.punted += port.punted - cleared_.control[i].punted;
        all.originated += port.originated - cleared_.control[i].originated;
        all.resubmitted += port.resubmitted - cleared_.control[i].resubmitted;
        all.dropped += port.dropped - cleared_.control[i].dropped;
    }
    return {{"lcore", rte_get_main_lcore()},
            {"cpu", router_.cpus.front()},
            {"role", "control"},
            {"worker", nullptr},
            {"queues", Json::array()},
            {"busy_percent", nullptr},
            {"loops", nullptr},
            {"received", all.punted},
            {"resubmitted", 0},
            {"copied", 0},
            {"injected", all.originated + all.resubmitted},
            {"sent", 0},
            {"punted", 0},
            {"dropped", all.dropped},
            {"transmitted", 0}};
}

Json Operations::worker_row(std::size_t index) {
    const dataplane::Worker& worker = *router_.workers[index];
    const dataplane::WorkerCounters& counters = worker.counters();
    Json queues = Json::array();
    for (const dataplane::RxQueue& rx : worker.rx_queues()) {
        queues.push_back(router_.config.ports[rx.port].name + "/" + std::to_string(rx.queue));
    }
    const BusySample now{counters.busy_cycles.read(), counters.total_cycles.read()};
    BusySample& before = last_busy_[index];
    const std::uint64_t total = now.total - before.total;
    const std::uint64_t busy = std::min(now.busy - before.busy, total);
    before = now;
    return {{"lcore", lcore_of_worker(worker.id())},
            {"cpu", router_.cpus[index + 1]},
            {"role", "worker"},
            {"worker", worker.id()},
            {"queues", queues},
            {"busy_percent", total == 0 ? Json(nullptr) : ratio(busy * 100, total)},
            {"loops", counters.loops.read()},
            {"received", sum(worker, cleared_, &PortCounters::received)},
            {"resubmitted", sum(worker, cleared_, &PortCounters::resubmitted)},
            {"copied", sum(worker, cleared_, &PortCounters::copied)},
            {"injected", cleared_.since(counters.injected)},
            {"sent", sum(worker, cleared_, &PortCounters::sent)},
            {"punted", sum(worker, cleared_, &PortCounters::punted)},
            {"dropped", sum(worker, cleared_, &PortCounters::dropped)},
            {"transmitted", sum(worker, cleared_, &PortCounters::transmitted)}};
}

Outcome Operations::show_lcores() {
    Json rows = Json::array();
    rows.push_back(control_row());
    for (std::size_t i = 0; i < router_.workers.size(); ++i) {
        rows.push_back(worker_row(i));
    }
    return rows;
}

Outcome Operations::show_stages() {
    Json rows = Json::array();
    for (std::size_t s = 0; s < dataplane::kStageCount; ++s) {
        std::uint64_t calls = 0;
        std::uint64_t frames = 0;
        std::uint64_t cycles = 0;
        for (const auto& worker : router_.workers) {
            const dataplane::StageCounters& stage = worker->counters().stage[s];
            calls += cleared_.since(stage.calls);
            frames += cleared_.since(stage.frames);
            cycles += cleared_.since(stage.cycles);
        }
        rows.push_back({{"stage", dataplane::kStageNames[s]},
                        {"calls", calls},
                        {"frames", frames},
                        {"frames_per_call", ratio(frames, calls)},
                        {"cycles_per_frame", ratio(cycles, frames)}});
    }
    return rows;
}

FastPathTotals Operations::fast_path_totals(std::size_t port, const CounterBase& base) const {
    FastPathTotals totals;
    for (const auto& worker : router_.workers) {
        totals.add(worker->counters().fast_path[port],
                   [&base](const Counter& counter) { return base.since(counter); });
    }
    return totals;
}

Outcome Operations::show_fast_path() {
    Json ports = Json::array();
    Json left = Json::array();
    for (std::size_t port = 0; port < router_.ports.size(); ++port) {
        const std::string& name = router_.config.ports[port].name;
        const FastPathTotals totals = fast_path_totals(port, cleared_);
        ports.push_back({{"port", name},
                         {"messages", totals.messages()},
                         {"taken", totals.taken},
                         {"share_percent", ratio(100 * totals.taken, totals.messages())}});
        for (std::size_t reason = 0; reason < totals.left.size(); ++reason) {
            if (totals.left[reason] > 0) {
                left.push_back({{"port", name},
                                {"reason", dataplane::kSlowReasonNames[reason]},
                                {"frames", totals.left[reason]}});
            }
        }
    }
    return Json{{"ports", ports}, {"left", left}};
}

Outcome Operations::show_drops(bool all) {
    Json rows = Json::array();
    std::uint64_t frames = 0;
    for (std::size_t port = 0; port < router_.ports.size(); ++port) {
        for (std::size_t reason = 1; reason < routing::kDropCount; ++reason) {
            if (Json row = drop_row(router_, cleared_, port, reason, all); !row.is_null()) {
                frames += row["frames"].get<std::uint64_t>();
                rows.push_back(std::move(row));
            }
        }
    }
    return Json{{"drops", rows}, {"frames", frames}};
}

RateSample Operations::port_totals() const {
    RateSample sample{router_.now_ms(), std::vector<PortTotals>(router_.ports.size())};
    for (std::size_t i = 0; i < router_.ports.size(); ++i) {
        PortTotals& totals = sample.ports[i];
        totals.drops = router_.counters.port[i].drops;
        for (const auto& worker : router_.workers) {
            const PortCounters& port = worker->counters().port[i];
            totals.received += port.received.read();
            totals.received_bytes += port.received_bytes.read();
            totals.transmitted += port.transmitted.read();
            totals.transmitted_bytes += port.transmitted_bytes.read();
            for (std::size_t reason = 0; reason < routing::kDropCount; ++reason) {
                totals.drops[reason] += port.drops[reason].read();
            }
        }
    }
    return sample;
}

Outcome Operations::clear_counters() {
    for (const auto& worker : router_.workers) {
        for (const PortCounters& port : worker->counters().port) {
            for (const auto& [name, cell] : kPortCells) {
                cleared_.clear(port.*cell);
            }
            for (const Counter& drops : port.drops) {
                cleared_.clear(drops);
            }
        }
        for (const dataplane::FastPathCounters& port : worker->counters().fast_path) {
            cleared_.clear(port.taken);
            for (const Counter& left : port.left) {
                cleared_.clear(left);
            }
        }
        for (const dataplane::StageCounters& stage : worker->counters().stage) {
            cleared_.clear(stage.calls);
            cleared_.clear(stage.frames);
            cleared_.clear(stage.cycles);
        }
        cleared_.clear(worker->counters().injected);
    }
    cleared_.control = router_.counters.port;
    for (std::size_t i = 0; i < router_.ports.size(); ++i) {
        cleared_.devices[i] = router_.ports[i].device->stats();
    }
    return Json{{"outcome", "cleared"}};
}

Outcome Operations::show_config() {
    return Json{{"path", router_.config.path}, {"text", print_config(router_.config)}};
}

Outcome Operations::show_version() {
    return Json{{"name", router_.config.system.name},
                {"version", version()},
                {"dpdk", rte_version()},
                {"wire_version", routing::kVersion},
                {"pid", getpid()},
                {"state", router_.draining ? "draining" : "running"},
                {"uptime_ms", router_.now_ms()},
                {"routing_table_version", router_.rib.version()}};
}

}  // namespace posthaste::controlplane
