// SPDX-License-Identifier: BSD-3-Clause
// LaneActions: what policies can do with the frame of one lane. It lies on the lcore's stack.
#pragma once

#include <cstdint>
#include <span>

#include "dataplane/policy/inbox.h"
#include "dataplane/stages/policy.h"
#include "dataplane/stages/segments.h"
#include "routing/policy/policy_set.h"

namespace posthaste::dataplane {

// Sends a frame on the mirror port of this policy, and counts it if it is lost. False: it was.
bool send_to_mirror(const PolicyTables& tables,
                    const routing::WholeFrame& frame,
                    unsigned rank,
                    rte_mempool* pool) noexcept;

class LaneActions {
  public:
    // The lane is live, and has a message.
    LaneActions(Burst& burst,
                unsigned lane,
                const PolicyTables& tables,
                routing::PolicyDirection direction) noexcept;

    [[nodiscard]] const routing::WireHeader& header() const noexcept {
        return header_in(burst_, lane_);
    }

    [[nodiscard]] const routing::FrameView& view() const noexcept { return burst_.view[lane_]; }

    [[nodiscard]] const PolicyTables& tables() const noexcept { return tables_; }

    [[nodiscard]] const routing::PolicySet& set() const noexcept {
        return *tables_.forwarding.policies;
    }

    [[nodiscard]] PolicyInbox& inbox() const noexcept { return tables_.inbox; }

    // In one piece, as it came.
    [[nodiscard]] const routing::WholeFrame& frame() const noexcept { return frame_; }

    // The result of an earlier scan of the payload for these policies; null: there is none.
    [[nodiscard]] const routing::ScanResult* earlier_scan(
        routing::PolicyMask among) const noexcept {
        const auto direction = static_cast<std::size_t>(direction_);
        const routing::ScanResult& result = burst_.scan[direction][lane_];
        return burst_.scanned[direction].has(lane_) && result.answers(among) ? &result : nullptr;
    }

    // The id of the capability that redirect() has given the frame; else null.
    [[nodiscard]] const routing::AgentId* new_destination() const noexcept { return redirected_; }

    // For traces: the rule that decides, or else one that matches. May be routing::kNoRule.
    void note_rule(std::uint16_t rule) noexcept {
        if (rule != routing::kNoRule) {
            burst_.matched.set(lane_);
            burst_.policy_rule[lane_] = rule;
        }
    }

    void drop(routing::Drop why) noexcept { burst_.drop(lane_, why); }

    // Drops the frame by a verdict. An extended sender learns the age of the policies, and the
    // values of `struck`.
    void refuse(routing::Drop why, std::span<const std::uint16_t> struck = {}) noexcept;
    void refuse_after_failed_scan() noexcept;
    void tell_to_begin_again() noexcept;
    // Drops the frame, which goes to an id, and answers its basic sender in that agent's name.
    void report(routing::Drop why, const routing::BasicReport& report) noexcept;
    // The sender gets an error for the dropped frame, though it has not asked for one.
    void demand_error() noexcept;

    // `message` is the frame, or a record of it. False: the copy is lost.
    bool mirror(const routing::WholeFrame& message, unsigned rank) noexcept {
        return send_to_mirror(tables_, message, rank, burst_.frame[lane_]->pool);
    }

    void redirect(unsigned rank) noexcept;

    // Makes the frame a fragment of one zero, of a message with one more fragment. `count_at`: the
    // offset of the count in the frame.
    void replace_by_stand_in(std::size_t count_at) noexcept;

    // Replaces the frame by one with the same headers and another payload. False: it does not fit.
    [[nodiscard]] bool replace(const std::uint8_t* frame, std::uint16_t payload_bytes) noexcept;

    void hand_over(unsigned worker) noexcept;

  private:
    [[nodiscard]] std::span<std::uint8_t> room_for_error_tlvs() const noexcept;
    void set_error_tlvs(std::size_t bytes) noexcept;

    Burst& burst_;
    unsigned lane_;
    const PolicyTables& tables_;
    routing::PolicyDirection direction_;
    routing::WholeFrame frame_;
    const routing::AgentId* redirected_ = nullptr;
};

}  // namespace posthaste::dataplane
