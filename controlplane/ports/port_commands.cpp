// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/ports/port_commands.h"

#include <rte_lcore.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "controlplane/config/port_addresses.h"
#include "controlplane/core/module_interface.h"
#include "controlplane/ports/bond_options.h"
#include "controlplane/ports/port_driver_report.h"
#include "controlplane/ports/port_metrics.h"
#include "controlplane/ports/port_xstats.h"
#include "controlplane/process/eal.h"
#include "routing/frame/drop.h"
#include "routing/frame/message.h"

namespace posthaste::controlplane {

namespace {

using dataplane::Counter;
using dataplane::PortCounters;

constexpr std::array<std::pair<const char*, Counter PortCounters::*>, 14> kPortCells = {{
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
    {"tx_refused", &PortCounters::tx_refused},
    {"tx_flushed", &PortCounters::tx_flushed},
}};

// One counter of a port, summed over all workers.
std::uint64_t sum(const PortCommands::Parts& parts,
                  const CounterBase& base,
                  std::size_t port,
                  Counter PortCounters::*cell) {
    std::uint64_t total = 0;
    for (const auto& worker : parts.workers) {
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
Json drop_row(const PortCommands::Parts& parts,
              const CounterBase& base,
              std::size_t port,
              std::size_t reason,
              bool all) {
    Json lcores = Json::array();
    std::uint64_t frames =
        parts.io.counters()[port].drops[reason] - base.control[port].drops[reason];
    if (frames > 0) {
        lcores.push_back({{"lcore", rte_get_main_lcore()}, {"frames", frames}});
    }
    for (const auto& worker : parts.workers) {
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
    return {{"port", parts.config.ports[port].name},
            {"reason", routing::kDropNames[reason]},
            {"error",
             error == routing::ErrorCode::none
                 ? Json(nullptr)
                 : Json(routing::kErrorNames[static_cast<std::size_t>(error)])},
            {"frames", frames},
            {"lcores", lcores}};
}

// Adds a key for each problem of the port's device and queues, for judge_ports().
void report_queue_problems(const PortSlot& slot, const DeviceQueues& queues, Json& port) {
    for (std::size_t worker = 0; worker < slot.tx_alarms.size(); ++worker) {
        if (slot.tx_alarms[worker].is_stalled()) {
            port["stalled_queues"].push_back(queues.tx[worker].queue);
        }
        if (slot.tx_alarms[worker].refuses_frames()) {
            port["refuses_frames"] = true;
        }
    }
    if (slot.bond == nullptr && is_lost(slot.device->state())) {
        port["out_of_service"] = lost_device_text(slot.device->state());
    }
    if (slot.peer_queues && slot.peer_queues->rx > slot.device->device_rx_queues()) {
        port["has_unread_queues"] = true;
    }
}

constexpr std::array kDropOptions{
    Parameter{"all", ValueKind::flag, Need::optional, "Include reasons with a count of zero."},
};

constexpr std::array kRateOptions{
    Parameter{
        "seconds", ValueKind::number, Need::optional, "Time to average over, 1 to 60. Default: 1."},
};

constexpr std::array kPortCommands{
    Command{"clear counters",
            Access::change,
            {},
            {},
            "Reset the counters of show ports, drops, lcores and stages, but not metrics.",
            call<&PortCommands::clear_counters>()},
    Command{"show drops",
            Access::monitor,
            {},
            kDropOptions,
            "Show dropped frames by port and reason.",
            call<PortCommands>([](PortCommands& ports, const Arguments& a) {
                return ports.show_drops(a.has("all"));
            })},
    Command{"show fast-path",
            Access::monitor,
            {},
            {},
            "Show fast path usage per port, and why frames took the slow path.",
            call<&PortCommands::show_fast_path>()},
    Command{"show lcores",
            Access::monitor,
            {},
            {},
            "Show the threads with their load and frame counters.",
            call<&PortCommands::show_lcores>()},
    Command{"show ports",
            Access::monitor,
            {},
            {},
            "Show the ports, with link state and counters. --wide adds the drivers' xstats.",
            call<&PortCommands::show_ports>()},
    Command{"show rate-history",
            Access::monitor,
            {},
            {},
            "Show total throughput in frames per second for the last 30 minutes.",
            call<&PortCommands::show_rate_history>()},
    Command{"show rates",
            Access::monitor,
            {},
            kRateOptions,
            "Show throughput and drops per second, by port and by worker.",
            call<PortCommands>([](PortCommands& ports, const Arguments& a) {
                return ports.show_rates(a.number("seconds", 1));
            })},
    Command{"show stages",
            Access::monitor,
            {},
            {},
            "Show the pipeline stages, with the cost per frame.",
            call<&PortCommands::show_stages>()},
};

}  // namespace

const ModuleInterface PortCommands::kInterface{.commands = kPortCommands,
                                               .metrics = kPortMetricGroups,
                                               .health = judge_ports,
                                               .findings = kPortFindings};

bool PortCommands::poll(Phase /*phase*/, std::uint64_t now_ms) {
    if (rates_.wants_sample(now_ms)) {
        RateSample totals = port_totals();
        history_.add(totals);
        rates_.add(std::move(totals));
        for (std::size_t i = 0; i < parts_.ports.size(); ++i) {
            poll_xstats(parts_.ports[i]);
        }
    }
    return false;
}

void PortCommands::report(Json& snapshot) {
    const RateSample totals = port_totals();
    const CounterBase since_start(parts_.ports.size());
    for (std::size_t i = 0; i < parts_.ports.size(); ++i) {
        Json& port = snapshot["ports"].emplace_back(port_row(i, since_start));
        report_queue_problems(parts_.ports[i], parts_.ports.queues()[i], port);
        report_link_mismatches(parts_.ports[i], port);
        port["agents"] = parts_.rib.agents_on_port(static_cast<std::uint16_t>(i));
        port["drops"] = counts_by_name(routing::kDropNames, totals.ports[i].drops);
        const FastPathTotals fast = fast_path_totals(i, since_start);
        port["fast_path"] = fast.taken;
        port["slow_path"] = counts_by_name(dataplane::kSlowReasonNames, fast.left);
        port["fast_path_share"] = fast.share().value_or(1);
    }
    snapshot["rates"] = *show_rates(Rates::kSecondsMax);
    for (std::size_t i = 0; i < parts_.ports.size(); ++i) {
        report_xstats(parts_.ports[i], snapshot);
    }
}

Json PortCommands::port_row(std::size_t index, const CounterBase& base) const {
    const PortConfig& config = parts_.config.ports[index];
    const PortSlot& slot = parts_.ports[index];
    const ControlPortCounters& control = parts_.io.counters()[index];
    Json addresses = Json::array();
    for (const routing::Prefix& prefix : config.addresses) {
        addresses.push_back(address_text(prefix));
    }
    Json gateways = Json::array();
    for (const auto& gateway : {config.gateway, config.gateway6}) {
        if (gateway.has_value()) {
            gateways.push_back(gateway->to_text());
        }
    }
    const auto link_mbps = slot.link_mbps();
    const dataplane::PortStats device = slot.own_stats();
    Json row = {{"name", config.name},
                {"index", index},
                {"device", device_text(parts_.config.ports[slot.owner])},
                {"parent", config.parent.empty() ? Json(nullptr) : Json(config.parent)},
                {"driver", slot.device->driver()},
                {"role", config.role == dataplane::Role::edge ? "edge" : "fabric"},
                {"addresses", addresses},
                {"gateways", gateways},
                {"mac", slot.device->mac().to_text()},
                {"vlan", config.vlan == 0 ? Json(nullptr) : Json(config.vlan)},
                {"mtu", slot.mtu},
                {"up", slot.up},
                {"link", slot.has_link()},
                {"link_mbps", link_mbps ? Json(*link_mbps) : Json(nullptr)},
                {"rx_queues", slot.device->rx_queues()},
                {"tx_queues", slot.device->tx_queues()}};
    row["peer_queues"] = slot.peer_queues ? Json(slot.peer_queues->rx) : Json(nullptr);
    for (const auto& [name, cell] : kPortCells) {
        row[name] = sum(parts_, base, index, cell);
    }
    row["tx_backlog"] = sum(parts_, base, index, &PortCounters::backlog);
    row["control_consumed"] = control.consumed - base.control[index].consumed;
    row["control_resubmitted"] = control.resubmitted - base.control[index].resubmitted;
    row["control_dropped"] = control.dropped - base.control[index].dropped;
    row["control_originated"] = control.originated - base.control[index].originated;
    row["missed"] = device_count(device.rx_missed, base.devices[index].rx_missed);
    row["rx_errors"] = device_count(device.rx_errors, base.devices[index].rx_errors);
    row["no_mbuf"] = device_count(device.rx_no_mbuf, base.devices[index].rx_no_mbuf);
    row["tx_errors"] = device_count(device.tx_errors, base.devices[index].tx_errors);
    row["tx_stuck"] = device_count(device.tx_stuck, base.devices[index].tx_stuck);
    row["stuck_host"] =
        device.stuck_host.is_none() ? Json(nullptr) : Json(device.stuck_host.to_text());
    row["reconnects"] = slot.reconnect.restarts();
    return row;
}

Outcome PortCommands::show_ports() {
    Json rows = Json::array();
    for (std::size_t i = 0; i < parts_.ports.size(); ++i) {
        rows.push_back(port_row(i, cleared_));
        report_burst_modes(parts_.ports[i], rows.back());
        rows.back()["xstats"] = xstats_rows(parts_.ports[i], cleared_.xstats[i]);
    }
    return rows;
}

Json PortCommands::control_row() const {
    ControlPortCounters all;
    for (std::size_t i = 0; i < parts_.ports.size(); ++i) {
        const ControlPortCounters& port = parts_.io.counters()[i];
        all.punted += port.punted - cleared_.control[i].punted;
        all.originated += port.originated - cleared_.control[i].originated;
        all.resubmitted += port.resubmitted - cleared_.control[i].resubmitted;
        all.dropped += port.dropped - cleared_.control[i].dropped;
    }
    return {{"lcore", rte_get_main_lcore()},
            {"cpu", parts_.cpus.front()},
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

Json PortCommands::worker_row(std::size_t index) {
    const dataplane::Worker& worker = parts_.workers[index];
    const dataplane::WorkerCounters& counters = worker.counters();
    Json queues = Json::array();
    for (const dataplane::RxQueue& rx : worker.rx_queues()) {
        queues.push_back(parts_.config.ports[rx.port].name + "/" + std::to_string(rx.queue));
    }
    const BusySample now{counters.busy_cycles.read(), counters.total_cycles.read()};
    BusySample& before = last_busy_[index];
    const std::uint64_t total = now.total - before.total;
    const std::uint64_t busy = std::min(now.busy - before.busy, total);
    before = now;
    return {{"lcore", lcore_of_worker(worker.id())},
            {"cpu", parts_.cpus[index + 1]},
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

Outcome PortCommands::show_lcores() {
    Json rows = Json::array();
    rows.push_back(control_row());
    for (std::size_t i = 0; i < parts_.workers.size(); ++i) {
        rows.push_back(worker_row(i));
    }
    return rows;
}

Outcome PortCommands::show_stages() {
    Json rows = Json::array();
    for (std::size_t s = 0; s < dataplane::kStageCount; ++s) {
        std::uint64_t calls = 0;
        std::uint64_t frames = 0;
        std::uint64_t cycles = 0;
        for (const auto& worker : parts_.workers) {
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

FastPathTotals PortCommands::fast_path_totals(std::size_t port, const CounterBase& base) const {
    FastPathTotals totals;
    for (const auto& worker : parts_.workers) {
        totals.add(worker->counters().fast_path[port],
                   [&base](const Counter& counter) { return base.since(counter); });
    }
    return totals;
}

Outcome PortCommands::show_fast_path() {
    Json ports = Json::array();
    Json left = Json::array();
    for (std::size_t port = 0; port < parts_.ports.size(); ++port) {
        const std::string& name = parts_.config.ports[port].name;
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

Outcome PortCommands::show_drops(bool all) {
    Json rows = Json::array();
    std::uint64_t frames = 0;
    for (std::size_t port = 0; port < parts_.ports.size(); ++port) {
        for (std::size_t reason = 1; reason < routing::kDropCount; ++reason) {
            if (Json row = drop_row(parts_, cleared_, port, reason, all); !row.is_null()) {
                frames += row["frames"].get<std::uint64_t>();
                rows.push_back(std::move(row));
            }
        }
    }
    return Json{{"drops", rows}, {"frames", frames}};
}

RateSample PortCommands::port_totals() const {
    RateSample sample{parts_.clock.now_ms(), std::vector<PortTotals>(parts_.ports.size())};
    for (std::size_t i = 0; i < parts_.ports.size(); ++i) {
        PortTotals& totals = sample.ports[i];
        const dataplane::PortStats device = parts_.ports[i].own_stats();
        totals.missed = device.rx_missed;
        totals.stuck = device.tx_stuck;
        totals.drops = parts_.io.counters()[i].drops;
        for (const auto& worker : parts_.workers) {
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
    for (const auto& worker : parts_.workers) {
        WorkerRateTotals& totals = sample.workers.emplace_back();
        totals.busy_cycles = worker->counters().busy_cycles.read();
        totals.total_cycles = worker->counters().total_cycles.read();
        for (const PortCounters& port : worker->counters().port) {
            totals.received += port.received.read();
            totals.transmitted += port.transmitted.read();
            totals.dropped += port.dropped.read();
        }
    }
    return sample;
}

Outcome PortCommands::clear_counters() {
    for (const auto& worker : parts_.workers) {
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
    cleared_.control = parts_.io.counters();
    for (std::size_t i = 0; i < parts_.ports.size(); ++i) {
        cleared_.devices[i] = parts_.ports[i].own_stats();
        cleared_.xstats[i] = poll_xstats(parts_.ports[i]);
    }
    return Json{{"outcome", "cleared"}};
}

Outcome PortCommands::show_rates(unsigned seconds) {
    if (seconds > Rates::kSecondsMax) {
        return refuse(
            code::usage,
            "--seconds: rates are kept for " + std::to_string(Rates::kSecondsMax) + " s at most");
    }
    std::vector<std::string> names;
    parts_.ports.add_names(ValueKind::port, names);
    return rates_.until(port_totals(), seconds, names);
}

}  // namespace posthaste::controlplane
