// SPDX-License-Identifier: BSD-3-Clause
// Rebalancing: lets conversations move to paths that have come into use, each in a pause of its own
// (dataplane/burst/path_spread.h). Control thread only.
#pragma once

#include <cstdint>
#include <memory>

#include "dataplane/burst/path_spread.h"

namespace posthaste::controlplane {

class Rebalancing {
  public:
    // After this pause, the last frame of a conversation is taken to have arrived.
    static constexpr std::uint32_t kPauseMs = 50;

    // A path of this generation carries messages beside older ones. Call it before publishing.
    void begin(std::uint32_t generation) {
        if (generation <= generation_) {
            return;
        }
        if (buckets_ == nullptr) {
            buckets_ = std::make_shared<dataplane::PathGenerations>(generation_);
        }
        generation_ = generation;
        due_ms_ = kUnpublished;
    }

    // Pauses count from the time at which workers note the conversations that would move.
    void note_published(std::uint64_t now_ms) {
        if (due_ms_ == kUnpublished) {
            due_ms_ = now_ms + kPauseMs;
        }
    }

    // True: all conversations have moved, and buckets() has become null.
    bool advance(std::uint64_t now_ms) {
        if (buckets_ == nullptr || now_ms < due_ms_) {
            return false;
        }
        due_ms_ = now_ms + kPauseMs;
        if (buckets_->advance(generation_) == 0) {
            buckets_.reset();
        }
        return buckets_ == nullptr;
    }

    // For the ForwardingState. Null while no conversation has to move.
    [[nodiscard]] const std::shared_ptr<dataplane::PathGenerations>& buckets() const noexcept {
        return buckets_;
    }

  private:
    static constexpr std::uint64_t kUnpublished = ~std::uint64_t{0};

    std::shared_ptr<dataplane::PathGenerations> buckets_;
    std::uint32_t generation_ = 0;
    std::uint64_t due_ms_ = 0;
};

}  // namespace posthaste::controlplane
