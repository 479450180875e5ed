// SPDX-License-Identifier: BSD-3-Clause
// Shares of a limit for any number of tenants and agents, in fixed memory. One thread owns an
// object.
//
// The more a sender and its tenant have used of late, the more it must leave free. So the heaviest
// user is refused first, and the others find what it had to leave. Time is as for TokenBucket.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>

#include "routing/base/address.h"
#include "routing/base/agent_id.h"
#include "routing/base/mix.h"
#include "routing/base/token_bucket.h"

namespace posthaste::routing {

struct ShareUser {
    // Each of these counts as one tenant.
    enum Group : std::uint8_t { unregistered, shed_frames, first_tenant };

    std::uint32_t group = unregistered;
    std::array<std::uint64_t, 2> name{};

    // `tenant`: its slot. Agents without a tenant have slot 0 together.
    [[nodiscard]] static ShareUser agent(std::uint16_t tenant, const AgentId& id) noexcept {
        return {std::uint32_t{first_tenant} + tenant, std::bit_cast<decltype(name)>(id.bytes)};
    }

    [[nodiscard]] static ShareUser stranger(const IpAddress& ip, std::uint16_t udp_port) noexcept {
        return {unregistered, {IpAddressHash{}(ip), udp_port}};
    }
};

// An overloaded worker has no time to look up the senders of the frames that it sheds.
inline constexpr ShareUser kShedFrames{ShareUser::shed_frames};

// Counts that are halved every second.
class RecentUse {
  public:
    // `seed` is secret, so that a sender cannot choose the counters of another.
    explicit RecentUse(std::uint64_t seed = 0) noexcept : seed_(seed) {}

    // How much of `places` the user must leave to the others.
    [[nodiscard]] std::uint32_t owed_by(const ShareUser& user,
                                        std::uint32_t places,
                                        std::uint32_t now_ms) noexcept {
        age(now_ms);
        const auto [one, other] = counters_of(user);
        const auto owed = [places](std::uint32_t used) {
            return std::min(used / kUsesForOne, places / 4);
        };
        return owed(groups_[user.group % kCounters]) + owed(std::min(*one, *other));
    }

    // The first refusals count too, so that a flood owes a place also under a low limit.
    void note(const ShareUser& user, bool is_granted) noexcept {
        groups_[user.group % kCounters] += is_granted ? 1 : 0;
        for (std::uint32_t* const used : counters_of(user)) {
            *used += is_granted || *used < 2 * kUsesForOne ? 1 : 0;
        }
    }

  private:
    static constexpr std::uint32_t kUsesForOne = 12;
    static constexpr std::uint32_t kCounters = 1'024;

    // The lower one counts, since another sender may have one of them too.
    [[nodiscard]] std::array<std::uint32_t*, 2> counters_of(const ShareUser& user) noexcept {
        constexpr std::uint32_t kHalf = kCounters / 2;
        const std::uint64_t hash = mix(mix(seed_ ^ user.name[0]) ^ user.name[1]);
        return {&senders_[hash % kHalf], &senders_[kHalf + (hash >> 32) % kHalf]};
    }

    void age(std::uint32_t now_ms) noexcept {
        if (const std::uint32_t seconds = std::min((now_ms - aged_at_ms_) / 1'000, 31U)) {
            aged_at_ms_ = now_ms;
            for (std::uint32_t i = 0; i < kCounters; ++i) {
                groups_[i] >>= seconds;
                senders_[i] >>= seconds;
            }
        }
    }

    std::uint64_t seed_;
    std::uint32_t aged_at_ms_ = 0;
    std::array<std::uint32_t, kCounters> groups_{};
    std::array<std::uint32_t, kCounters> senders_{};
};

// A TokenBucket with such shares. A single sender gets the whole rate, and 6/7 of the burst.
class FairRate {
  public:
    explicit FairRate(std::uint32_t rate = 0, std::uint64_t seed = 0) noexcept
        : bucket_(rate), use_(seed) {}

    void set_rate(std::uint32_t rate) noexcept { bucket_.set_rate(rate); }

    [[nodiscard]] std::uint32_t rate() const noexcept { return bucket_.rate(); }

    // The user gets at most so many events now.
    [[nodiscard]] std::uint32_t left_for(const ShareUser& user, std::uint32_t now_ms) noexcept {
        const std::uint32_t tokens = bucket_.tokens(now_ms);
        return tokens - std::min(tokens, use_.owed_by(user, rate(), now_ms));
    }

    // True: the event is allowed.
    [[nodiscard]] bool take(const ShareUser& user, std::uint32_t now_ms) noexcept {
        const bool is_granted = left_for(user, now_ms) > 0 && bucket_.take(now_ms);
        use_.note(user, is_granted);
        return is_granted;
    }

  private:
    TokenBucket bucket_;
    RecentUse use_;
};

}  // namespace posthaste::routing
