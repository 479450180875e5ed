// SPDX-License-Identifier: BSD-3-Clause
// Shares of a limit for any number of tenants and agents, in fixed memory. Threads may share an
// object. A flood over the limit only reads it, so writes do not grow with the traffic.
//
// The more a sender and its tenant have used of late, the more it must leave free. So the heaviest
// user is refused first, and the others find what it had to leave. Time is as for TimedValue.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstdint>

#include "routing/base/address.h"
#include "routing/base/agent_id.h"
#include "routing/base/mix.h"
#include "routing/base/timed_value.h"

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

// Counts that are halved every second. Concurrent updates may lose a count, which shifts a share
// slightly but never the limit.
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
        return owed(get(groups_[user.group % kCounters])) + owed(std::min(get(*one), get(*other)));
    }

    // The first refusals count too, so that a flood owes a place also under a low limit.
    void note(const ShareUser& user, bool is_granted) noexcept {
        if (is_granted) {
            std::uint32_t& used = groups_[user.group % kCounters];
            set(used, get(used) + 1);
        }
        for (std::uint32_t* const used : counters_of(user)) {
            if (is_granted || get(*used) < 2 * kUsesForOne) {
                set(*used, get(*used) + 1);
            }
        }
    }

  private:
    static constexpr std::uint32_t kUsesForOne = 12;
    static constexpr std::uint32_t kCounters = 1'024;

    [[nodiscard]] static std::uint32_t get(std::uint32_t& count) noexcept {
        return std::atomic_ref<std::uint32_t>(count).load(std::memory_order_relaxed);
    }

    static void set(std::uint32_t& count, std::uint32_t value) noexcept {
        std::atomic_ref<std::uint32_t>(count).store(value, std::memory_order_relaxed);
    }

    // The lower one counts, since another sender may have one of them too.
    [[nodiscard]] std::array<std::uint32_t*, 2> counters_of(const ShareUser& user) noexcept {
        constexpr std::uint32_t kHalf = kCounters / 2;
        const std::uint64_t hash = mix(mix(seed_ ^ user.name[0]) ^ user.name[1]);
        return {&senders_[hash % kHalf], &senders_[kHalf + (hash >> 32) % kHalf]};
    }

    void age(std::uint32_t now_ms) noexcept {
        const TimedValue::Reading seen = aged_.read(now_ms);
        const std::uint32_t seconds =
            std::min((seen.is_set() ? seen.elapsed_ms : now_ms) / 1'000, 31U);
        if (seconds != 0 && aged_.replace(seen, 0)) {
            for (std::uint32_t i = 0; i < kCounters; ++i) {
                set(groups_[i], get(groups_[i]) >> seconds);
                set(senders_[i], get(senders_[i]) >> seconds);
            }
        }
    }

    std::uint64_t seed_;
    TimedValue aged_;  // only its time is used
    std::array<std::uint32_t, kCounters> groups_{};
    std::array<std::uint32_t, kCounters> senders_{};
};

// A token bucket for one second's worth, with such shares. A single sender gets the whole rate, and
// 6/7 of the burst.
class FairRate {
  public:
    explicit FairRate(std::uint32_t rate = 0, std::uint64_t seed = 0) noexcept
        : rate_(rate), use_(seed) {}

    void set_rate(std::uint32_t per_second) noexcept {
        if (per_second != rate()) {
            std::atomic_ref<std::uint32_t>(rate_).store(per_second, std::memory_order_relaxed);
        }
    }

    [[nodiscard]] std::uint32_t rate() const noexcept {
        return std::atomic_ref<std::uint32_t>(rate_).load(std::memory_order_relaxed);
    }

    // The user gets at most so many events now.
    [[nodiscard]] std::uint32_t left_for(const ShareUser& user, std::uint32_t now_ms) noexcept {
        const auto tokens = static_cast<std::uint32_t>(refilled(level_.read(now_ms)) / kEvent);
        return tokens - std::min(tokens, use_.owed_by(user, rate(), now_ms));
    }

    // True: the event is allowed.
    [[nodiscard]] bool take(const ShareUser& user, std::uint32_t now_ms) noexcept {
        const std::uint32_t owed = use_.owed_by(user, rate(), now_ms);
        for (;;) {
            const TimedValue::Reading seen = level_.read(now_ms);
            const std::uint64_t level = refilled(seen);
            const bool is_granted = level / kEvent > owed;
            if (!is_granted || level_.replace(seen, level - kEvent)) {
                use_.note(user, is_granted);
                return is_granted;
            }
        }
    }

  private:
    static constexpr std::uint64_t kEvent = 1'000;  // so the level rises by rate_ each millisecond

    [[nodiscard]] std::uint64_t refilled(const TimedValue::Reading& seen) const noexcept {
        const std::uint64_t per_ms = rate();
        const std::uint64_t full = std::min(per_ms * kEvent, TimedValue::kValueMax);
        return seen.is_set() ? std::min(seen.value + per_ms * seen.elapsed_ms, full) : full;
    }

    mutable std::uint32_t rate_;
    TimedValue level_;
    RecentUse use_;
};

}  // namespace posthaste::routing
