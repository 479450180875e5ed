// SPDX-License-Identifier: BSD-3-Clause
// StoreModule: keeps agents over a restart, and delays answers until their changes are on disk.
// Without a [store] it saves the agents in a file when the router ends. Control thread only.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/command/streaming_reply.h"
#include "controlplane/core/control_clock.h"
#include "controlplane/core/frame_io.h"
#include "controlplane/core/module.h"
#include "controlplane/core/publisher.h"
#include "controlplane/store/pending_acks.h"
#include "controlplane/store/saved_agents.h"
#include "controlplane/store/session_stream.h"
#include "controlplane/store/store.h"

namespace posthaste::controlplane {

// Empty: there is no [store].
[[nodiscard]] std::string absolute_store_path(const Config& config);

class StoreModule final : public Module {
  public:
    struct Parts {
        const Config& config;
        const ControlClock& clock;
        routing::Rib& rib;
        Publisher& publisher;
        FrameIo& io;
        const HelperCpus& cpus;
    };

    static const ModuleInterface kInterface;
    static constexpr std::array kPhases{Phase::answer, Phase::upkeep};

    explicit StoreModule(const Parts& parts);

    // Opens the file of the [store], if there is one. Call it before configure().
    [[nodiscard]] std::expected<void, std::string> open_file();
    // ClusterConfig::default_node, as the opened file decides it.
    [[nodiscard]] std::string default_node() const;

    [[nodiscard]] std::expected<void, std::string> configure(const Config& config,
                                                             std::uint64_t now_ms) override;
    // Loads the agents into Rib and Fib.
    [[nodiscard]] std::expected<void, std::string> start(std::uint64_t now_ms) override;
    [[nodiscard]] bool poll(Phase phase, std::uint64_t now_ms) override;

    [[nodiscard]] bool is_work_pending() const override { return pending_acks_.size() > 0; }

    void add_wakers(std::vector<Waker>& wakers) const override;

    [[nodiscard]] std::uint64_t in_flight() const override { return pending_acks_.size(); }

    void note_published() override;
    void report(Json& snapshot) override;
    // Without a [store]: saves the registered agents for the next run. An error is only logged.
    void save() override;

    void stop() override { pending_acks_.give_up_all(); }

    void release() override;

    // --- replacement of the process: the new one ---
    // The Rib has the sessions of the process before. Call it before open_file().
    void adopt(Adoption adoption) {
        adoption_ = std::move(adoption);
        has_adopted_ = true;
    }

    // Whether the agents are those of a process that has just served them.
    [[nodiscard]] bool has_adopted() const noexcept { return has_adopted_; }

    // Whether this run began with the sessions of the previous one, even if there were none.
    [[nodiscard]] bool has_sessions() const noexcept { return has_adopted_ || has_sessions_; }

    // By port.
    [[nodiscard]] std::span<const SavedPort> ports() const noexcept { return ports_; }

    // --- replacement of the process: the running one ---
    // `observer` learns of each agent whose session has changed, at the latest in take_changes().
    void on_change(SavedAgents::Observer observer) { observer_ = std::move(observer); }

    // Without a store, changes are noted only after this call.
    void note_changes();
    void take_changes();
    [[nodiscard]] StoreMark mark() const;

    [[nodiscard]] Unwritten unwritten() const {
        return saved_ == nullptr ? Unwritten{} : saved_->unwritten();
    }

    // The new process has the sessions, so save() does nothing.
    void hand_over();
    // The new process has failed. Saves the sessions after all; release() may have come before.
    void take_back();

    // After release(): the store's thread waits for the disk, and holds the file.
    [[nodiscard]] bool hangs() const noexcept { return hangs_; }

    // Of this router's claims. 1 without a store.
    [[nodiscard]] auto generation_counter() const {
        return store_ != nullptr ? store_->generation_counter() : 1;
    }

    // Agents restored from the file. A file that could not be read at the start adds some later.
    [[nodiscard]] std::uint64_t loaded() const {
        return saved_ == nullptr ? 0 : saved_->counts().loaded;
    }

    // Changes for which the store has no room yet.
    [[nodiscard]] std::uint64_t waiting_changes() const {
        return saved_ == nullptr ? 0 : saved_->counts().pending;
    }

    // Why the store accepts no changes now; empty: it does.
    [[nodiscard]] std::string_view refusal() const {
        return saved_ == nullptr ? std::string_view() : saved_->refusal();
    }

    // The same for registrations, whose answers need a place to wait.
    [[nodiscard]] std::string_view refusal_of_requests() const {
        return pending_acks_.full() ? "too many registrations wait for the store" : refusal();
    }

    [[nodiscard]] bool is_unsaved(const routing::AgentId& agent) const {
        return saved_ != nullptr && saved_->awaited(agent) != 0;
    }

    [[nodiscard]] bool may_hold(std::uint16_t port, const routing::Requester& who) const {
        return saved_ == nullptr || pending_acks_.may_hold(port, who);
    }

    // See SavedAgents::save_unawaited().
    void save_unawaited(const routing::AgentId& agent) {
        observer_(agent);
        if (saved_ != nullptr) {
            saved_->save_unawaited(agent);
        }
    }

    // Passes the changes to the store, and returns the ticket of the agent's; 0: none waits.
    [[nodiscard]] std::uint64_t ticket_of(const routing::AgentId& agent);

    [[nodiscard]] bool is_settled(std::uint64_t ticket) const {
        return saved_ == nullptr || saved_->is_settled(ticket);
    }

    // True: the answer must wait for the store. It is then held, or discarded if there is no
    // room.
    [[nodiscard]] bool hold_answer(unsigned worker,
                                   std::uint16_t port,
                                   std::span<const std::uint8_t> answer,
                                   const routing::AgentId& agent,
                                   const routing::Requester& requester,
                                   std::uint64_t now_ms);
    // The reason why the stored record of the agent cannot change now; nullopt: it can.
    [[nodiscard]] std::optional<OperationError> not_storable(const routing::AgentId& agent) const;
    // Returns the answer after the store has written the agent's current state.
    [[nodiscard]] Reply answer_when_stored(const routing::AgentId& agent, Json answer);

    // A note of the last run; without a [store], that of save(). nullopt: the store could not be
    // read yet. Call it at the start, and again only after nullopt.
    [[nodiscard]] std::optional<std::string> note(StoredNote::Kind kind);
    void keep_note(StoredNote::Kind kind, std::string text);

    // Begins a copy of the file. Null: there is no store.
    [[nodiscard]] std::expected<std::shared_ptr<StoreCopy>, OperationError> begin_copy();

    // {path, generation: of this router's claims, file_bytes, written: changes, commits, errors,
    // queued: changes not yet on disk, commit_us_max: the longest since the last call, loaded:
    // agents at the start, skipped, pending: changes for which the queue has no room, awaited:
    // agents whose acknowledgement waits, answers_held, answers_given_up, deferred: changes
    // that are written after the herd of a start}
    //
    // refused: there is no store.
    [[nodiscard]] Outcome show_store();

  private:
    void start_without_store(std::uint64_t now_ms);
    [[nodiscard]] bool serve_store(std::uint64_t now_ms);
    void watch_store();

    Parts parts_;
    std::vector<SavedPort> ports_;
    SavedAgents::Observer observer_ = [](const routing::AgentId&) {};
    std::optional<Adoption> adoption_;  // until the start
    StoredNotes notes_;
    std::set<StoredNote::Kind> unsaved_notes_;
    bool has_sessions_ = false;
    bool has_adopted_ = false;
    bool handed_over_ = false;
    bool hangs_ = false;
    std::unique_ptr<Store> store_;  // null like saved_ if no [store] is configured
    std::unique_ptr<SavedAgents> saved_;
    PendingAcks pending_acks_;         // acknowledgements that wait for saved_
    std::uint32_t store_trouble_ = 0;  // as Store::trouble(), when it was last logged
};

}  // namespace posthaste::controlplane
