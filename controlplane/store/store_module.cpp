// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/store/store_module.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <system_error>
#include <utility>

#include "controlplane/config/config_values.h"
#include "controlplane/config/port_addresses.h"
#include "controlplane/core/module_interface.h"
#include "controlplane/core/tables.h"
#include "controlplane/files/write.h"
#include "controlplane/process/log.h"
#include "controlplane/store/kept_sessions.h"
#include "controlplane/store/settled_answer.h"
#include "controlplane/workers/source_numbers.h"

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kChangesPerTicket = 4;  // the others follow at the end of the cycle
constexpr std::size_t kHeldAnswersPerCycle = 512;

// By port, for files with agents.
std::vector<SavedPort> saved_ports(const StoreModule::Parts& parts) {
    const std::vector<dataplane::PortView>& views = parts.publisher.state().ports;
    std::vector<SavedPort> known;
    for (const PortConfig& port : parts.config.ports) {
        SavedPort saved{.name = port.name, .edge = port.role == dataplane::Role::edge};
        if (known.size() < views.size()) {
            saved.sources = views[known.size()].rules.sources;
        } else {
            saved.sources = number_sources(port);  // as the first ForwardingState will have them
        }
        for (const routing::Prefix& own : link_addresses(port)) {
            if (own.address != shared_address_of(port, own.address.family)) {
                saved.link_addresses.push_back(own.address);
            }
        }
        known.push_back(std::move(saved));
    }
    return known;
}

// The file of save().
std::string sessions_path(const Config& config) {
    return config.system.run_dir + "/" + config.system.name + ".agents";
}

std::string note_path(const Config& config, std::size_t kind) {
    return config.system.run_dir + "/" + config.system.name +
           (kind == StoredNote::secret_history ? ".secret-ids" : ".peers");
}

constexpr FindingKind kStoreFails{"store_fails",
                                  Severity::critical,
                                  Fails::cluster_check,
                                  "The store cannot be written.",
                                  "Check `show store`, and free disk space or mount the disk. "
                                  "Until then, forwarding continues but new agents are rejected."};
constexpr std::array kStoreFindings{kStoreFails};

void judge_store(const Json& snapshot, HealthFindings& found) {
    if (snapshot.contains("store") && snapshot.at("store").at("failing") == true) {
        found.add(kStoreFails,
                  "the store cannot be written, so new agents are refused; see show log");
    }
}

constexpr std::array kStoreCommands{
    Command{"show store",
            Access::monitor,
            {},
            {},
            "Show persisted registrations and pending writes.",
            call<&StoreModule::show_store>()},
};

constexpr MetricSource kOfStore{"/store"};

// clang-format off
constexpr Metric kStoreMetrics[] = {
    {"store_failing", kGauge, kOfStore, "failing", "1 while the store cannot be written."},
    {"store_waiting_answers", kGauge, kOfStore, "answers_held",
     "ACKs waiting for a store commit."},
};
// clang-format on

constexpr MetricGroup kStoreMetricGroups[] = {{150, kStoreMetrics}};

}  // namespace

const ModuleInterface StoreModule::kInterface{.commands = kStoreCommands,
                                              .metrics = kStoreMetricGroups,
                                              .health = judge_store,
                                              .findings = kStoreFindings};

std::string absolute_store_path(const Config& config) {
    std::error_code empty;
    return std::filesystem::absolute(config.store.path, empty).lexically_normal().string();
}

StoreModule::StoreModule(const Parts& parts) : parts_(parts), ports_(saved_ports(parts)) {}

std::expected<void, std::string> StoreModule::open_file() {
    const Config& config = parts_.config;
    if (config.store.path.empty()) {
        return {};
    }
    StoreOptions options;
    options.path = config.store.path;
    options.commit_ms = config.store.commit_ms;
    options.cluster = config.cluster.name;
    options.node = cluster_node(config);
    options.cpus = parts_.cpus;
    // Every router outside a cluster runs under the default of [system] name, so that name is no
    // router's own.
    if (!config.cluster.default_node.empty()) {
        options.keeps_node = [](const std::string& node) {
            return is_node_name(node) && node != SystemConfig{}.name;
        };
    }
    auto opened = Store::open(options);
    if (!opened.has_value()) {
        return std::unexpected(opened.error());
    }
    store_ = std::move(*opened);
    saved_ = std::make_unique<SavedAgents>(parts_.rib, *store_, ports_);
    saved_->on_change([this](const routing::AgentId& agent) { observer_(agent); });
    if (adoption_ && store_->generation_counter() == adoption_->generation + 1) {
        saved_->adopt(std::move(*adoption_));
    } else if (adoption_) {
        // The file cannot be read now, or it is not the one that the other process had.
        forget_sessions(parts_.rib);
        has_adopted_ = false;
    }
    adoption_.reset();
    return {};
}

std::string StoreModule::default_node() const {
    const std::string& of_host = parts_.config.cluster.default_node;
    return store_ == nullptr || of_host.empty() ? of_host : store_->node();
}

std::expected<void, std::string> StoreModule::configure(const Config& config,
                                                        std::uint64_t /*now_ms*/) {
    pending_acks_.share(share_limits(config, 0));
    return {};
}

void StoreModule::start_without_store(std::uint64_t now_ms) {
    if (const auto adoption = std::exchange(adoption_, std::nullopt)) {
        if (const auto left = adoption->without_place + adoption->without_room; left > 0) {
            log_warning(std::to_string(left) +
                        " agents were not taken over: port or address removed, or a table full");
        }
        return;
    }
    has_sessions_ = has_kept_sessions(sessions_path(parts_.config));
    const auto taken =
        take_sessions(sessions_path(parts_.config), parts_.rib, ports_, now_ms, [this, now_ms] {
            parts_.publisher.publish_routes(now_ms);
        });
    if (!taken.has_value()) {
        has_sessions_ = false;
        log_warning("agents of the previous run must register again: " + taken.error());
    } else if (has_sessions_) {
        log_notice(std::to_string(*taken) + " agents are still registered from the last run");
    }
}

std::expected<void, std::string> StoreModule::start(std::uint64_t now_ms) {
    // Publish the next hops first, because routes use them.
    parts_.publisher.publish(now_ms);
    if (saved_ == nullptr) {
        start_without_store(now_ms);
        return {};
    }
    const auto loaded =
        saved_->load(now_ms, [this, now_ms] { parts_.publisher.publish_routes(now_ms); });
    has_sessions_ = store_->generation_counter() > 1;
    const SavedAgentsCounts counts = saved_->counts();
    log_notice("store: " + std::to_string(counts.loaded) + " agents loaded");
    if (counts.skipped + store_->unreadable() > 0) {
        log_warning("store: " + std::to_string(counts.skipped) +
                    " agents not loaded: port removed, agent defined in the configuration file, or "
                    "route table full (only the last stay in the store), " +
                    std::to_string(store_->unreadable()) + " records unreadable");
    }
    return loaded;
}

bool StoreModule::poll(Phase phase, std::uint64_t now_ms) {
    switch (phase) {
        case Phase::answer:
            return serve_store(now_ms);
        case Phase::upkeep:
            watch_store();
            break;
        default:
            break;
    }
    return false;
}

void StoreModule::add_wakers(std::vector<Waker>& wakers) const {
    if (store_ != nullptr) {
        wakers.push_back({.fd = store_->event_fd(), .is_read = false});
    }
}

void StoreModule::note_published() {
    ports_ = saved_ports(parts_);
    if (saved_ != nullptr) {
        saved_->set_ports(ports_);
    }
}

void StoreModule::report(Json& snapshot) {
    if (store_ != nullptr) {
        snapshot["store"] = {{"failing", store_trouble_ != 0},
                             {"answers_held", pending_acks_.size()}};
    }
}

std::optional<std::string> StoreModule::note(StoredNote::Kind kind) {
    if (store_ == nullptr) {
        std::ifstream file(note_path(parts_.config, kind));
        std::string text(std::istreambuf_iterator<char>(file), {});
        if (kind == StoredNote::peer_history) {  // after a crash, it would be out of date
            static_cast<void>(std::remove(note_path(parts_.config, kind).c_str()));
        } else {
            notes_[kind] = text;
        }
        return text;
    }
    return store_->notes().transform(
        [&](const StoredNotes& stored) { return notes_[kind] = stored[kind]; });
}

void StoreModule::keep_note(StoredNote::Kind kind, std::string text) {
    if (std::exchange(notes_[kind], text) != text) {
        unsaved_notes_.insert(kind);
    }
}

void StoreModule::save() {
    if (parts_.config.store.path.empty()) {
        for (const StoredNote::Kind kind : std::exchange(unsaved_notes_, {})) {
            if (const auto kept = replace_file(note_path(parts_.config, kind), notes_[kind]);
                !kept) {
                log_warning(
                    "the next run will not know the removed secrets or the lost routers: cannot "
                    "write " +
                    kept.error().path + ": " + std::strerror(kept.error().error));
            }
        }
    }
    if (!parts_.config.store.path.empty() || handed_over_) {
        return;  // the store or the new process has them
    }
    const auto kept = keep_sessions(sessions_path(parts_.config), parts_.rib, ports_);
    if (!kept.has_value()) {
        log_warning("agents must register again after a restart: " + kept.error());
    }
}

void StoreModule::note_changes() {
    if (saved_ == nullptr) {
        parts_.rib.note_persist_changes();
    }
}

void StoreModule::take_changes() {
    if (saved_ != nullptr) {
        saved_->turn(0);
    } else {
        std::ranges::for_each(parts_.rib.take_persist_changes(), std::cref(observer_));
    }
}

StoreMark StoreModule::mark() const {
    if (store_ == nullptr || store_->failing() || !saved_->has_all()) {
        return {};
    }
    return {absolute_store_path(parts_.config), store_->generation_counter()};
}

// No agent has had an answer for the changes that still wait. The new process writes them.
void StoreModule::hand_over() {
    handed_over_ = true;
    if (store_ != nullptr) {
        store_->drop_queued();
    }
}

void StoreModule::take_back() {
    handed_over_ = false;
    save();
}

void StoreModule::release() {
    hangs_ = store_ != nullptr && !store_->close();
    if (hangs_) {
        log_warning("store " + parts_.config.store.path +
                    ": the disk is not responding, and the kernel keeps this process until it "
                    "does; everything else is released, so the router can be started again now");
    }
    saved_.reset();
    store_.reset();
}

std::uint64_t StoreModule::ticket_of(const routing::AgentId& agent) {
    if (saved_ == nullptr) {
        return 0;
    }
    saved_->turn(kChangesPerTicket);
    return saved_->awaited(agent);
}

bool StoreModule::hold_answer(unsigned worker,
                              std::uint16_t port,
                              std::span<const std::uint8_t> answer,
                              const routing::AgentId& agent,
                              const routing::Requester& requester,
                              std::uint64_t now_ms) {
    const std::uint64_t ticket = answer.empty() ? 0 : ticket_of(agent);
    if (ticket == 0) {
        return false;
    }
    // If it is discarded, the agent repeats its request.
    static_cast<void>(pending_acks_.hold({.ticket = ticket,
                                          .held_at_ms = now_ms,
                                          .worker = worker,
                                          .port = port,
                                          .frame = {answer.begin(), answer.end()},
                                          .requester = requester}));
    return true;
}

// Passes changes from timers and operators to the store too, and sends the acknowledgements
// whose changes are on disk.
bool StoreModule::serve_store(std::uint64_t now_ms) {
    if (saved_ == nullptr) {
        take_changes();
        return false;
    }
    std::erase_if(unsaved_notes_, [this](StoredNote::Kind kind) {
        return store_->put(StoredNote{kind, notes_[kind]}) != 0;
    });
    saved_->load_late(now_ms);
    saved_->write_deferred(now_ms);
    const bool more = saved_->turn();
    std::size_t left = kHeldAnswersPerCycle;
    for (; left > 0; --left) {
        const HeldAnswer* const answer = pending_acks_.front();
        // If the worker's ring is full, the answer stays in the queue.
        if (answer == nullptr || !saved_->is_settled(answer->ticket) ||
            !parts_.io.try_originate(answer->worker, answer->port, answer->frame)) {
            break;
        }
        pending_acks_.pop();
    }
    pending_acks_.give_up_late(now_ms);
    return more || left == 0;
}

void StoreModule::watch_store() {
    if (store_ == nullptr || store_->trouble() == store_trouble_) {
        return;
    }
    store_trouble_ = store_->trouble();
    if (store_trouble_ != 0) {
        log_error(store_->failure() +
                  "; registrations are refused until writing works again, forwarding continues");
    } else {
        log_notice("store " + parts_.config.store.path + ": writing works again; " +
                   std::to_string(saved_->counts().loaded) + " agents loaded since the start");
    }
}

std::optional<OperationError> StoreModule::not_storable(const routing::AgentId& agent) const {
    const routing::AgentRecord* const known = parts_.rib.find_agent(agent);
    if (known == nullptr || known->registration.origin != routing::Origin::registered ||
        refusal().empty()) {
        return std::nullopt;
    }
    return OperationError{
        std::string(code::refused), std::string(refusal()) + "; nothing was changed", {}};
}

Reply StoreModule::answer_when_stored(const routing::AgentId& agent, Json answer) {
    const std::uint64_t ticket = ticket_of(agent);
    if (ticket == 0) {
        return {std::move(answer)};
    }
    return {.ongoing = std::make_unique<SettledAnswer>(
                *saved_, ticket, std::move(answer), [this] { return parts_.clock.now_ms(); })};
}

std::expected<std::shared_ptr<StoreCopy>, OperationError> StoreModule::begin_copy() {
    if (store_ == nullptr) {
        return nullptr;
    }
    if (store_->failing()) {
        return refuse(code::refused, store_->failure() + "; a backup needs a store that works");
    }
    auto copy = store_->begin_copy();
    if (copy == nullptr) {
        return refuse(code::refused, "another backup is running");
    }
    return copy;
}

Outcome StoreModule::show_store() {
    if (store_ == nullptr) {
        return refuse(code::refused, "this router has no store ([store] path is not set)");
    }
    const StoreCounts counts = store_->counts();
    const SavedAgentsCounts saved = saved_->counts();
    return Json{{"path", parts_.config.store.path},
                {"generation", store_->generation_counter()},
                {"file_bytes", counts.file_bytes},
                {"written", counts.written},
                {"commits", counts.commits},
                {"errors", counts.errors},
                {"queued", counts.queued},
                {"commit_us_max", counts.commit_us_max},
                {"loaded", saved.loaded},
                {"skipped", saved.skipped},
                {"pending", saved.pending},
                {"awaited", saved.awaited},
                {"answers_held", pending_acks_.size()},
                {"answers_given_up", pending_acks_.given_up()},
                {"deferred", saved.deferred}};
}

}  // namespace posthaste::controlplane
