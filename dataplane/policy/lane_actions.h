// SPDX-License-Identifier: BSD-3-Clause
// LaneActions: the actions that policies can apply to one lane's frame. Lives on the lcore's stack.
#pragma once

#include <cstdint>
#include <span>

#include "dataplane/policy/inbox.h"
#include "dataplane/stages/policy.h"
#include "dataplane/stages/segments.h"
#include "routing/policy/policy_set.h"

namespace posthaste::dataplane {

// Sends a copy of the frame on the mirror port of the policy at `rank`. False: the copy was lost,
// and counted as such.
bool send_to_mirror(const PolicyTables& tables,
                    const routing::WholeFrame& frame,
                    unsigned rank,
                    rte_mempool* pool) noexcept;

class LaneActions {
  public:
    // The lane must be live and hold a message.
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

    // The frame as it arrived, in one contiguous buffer.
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

    // Records for traces the rule that decided the verdict, or else any rule that matched. Ignores
    // routing::kNoRule.
    void note_rule(std::uint16_t rule) noexcept {
        if (rule != routing::kNoRule) {
            burst_.matched.set(lane_);
            burst_.policy_rule[lane_] = rule;
        }
    }

    void drop(routing::Drop why) noexcept { burst_.drop(lane_, why); }

    // Drops the frame by a policy's verdict. The error to an extended client carries the age of the
    // policies and `struck`, the positions of a batch's rejected records.
    void refuse(routing::Drop why, std::span<const std::uint16_t> struck = {}) noexcept;
    void refuse_after_failed_scan() noexcept;
    void tell_to_begin_again() noexcept;
    // Drops a frame addressed to an agent id, and answers its sender, a basic client, on behalf of
    // that agent.
    void report(routing::Drop why, const routing::BasicReport& report) noexcept;
    // Makes the sender get an error for the dropped frame, even if it did not ask for one.
    void demand_error() noexcept;

    // Mirrors `message`, which is the frame or one record of its batch. False: the copy was lost.
    bool mirror(const routing::WholeFrame& message, unsigned rank) noexcept {
        return send_to_mirror(tables_, message, rank, burst_.frame[lane_]->pool);
    }

    void redirect(unsigned rank) noexcept;

    // Replaces the payload by one zero byte, and raises the message's fragment count by one.
    // `count_at`: the offset of that count in the frame.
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
