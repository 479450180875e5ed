// SPDX-License-Identifier: BSD-3-Clause
// QueueShares: shares the places of a queue among tenants, and those of a tenant among its sockets.
// RateLoans does the same for a rate. Pure.
//
// The more places a requester and its tenant hold, the more they must leave free. So whoever holds
// most is refused first, and busy tenants come to hold equal numbers while the queue is served.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <vector>

namespace posthaste::routing {

// The sender of a request. Its id does not count, since it can choose any.
struct Requester {
    std::uint64_t tenant = 0;  // hash of its name; 0: none
    std::uint32_t socket = 0;  // hash of its address and UDP port
};

class QueueShares {
  public:
    // `percent`: the free places that 100 held ones demand. 0: there are no shares.
    explicit QueueShares(unsigned percent = 0) : percent_(percent) {}

    void set_percent(unsigned percent) noexcept { percent_ = percent; }

    // `room`: the free places.
    [[nodiscard]] bool may_add(const Requester& who, std::uint64_t room) const {
        const auto tenant = by_tenant_.find(who.tenant);
        const std::uint64_t held =
            tenant == by_tenant_.end()
                ? 0
                : tenant->second + std::min(tenant->second, by_socket_[who.socket % kSockets]);
        return held * percent_ < room * 100;
    }

    void add(const Requester& who) {
        by_socket_.resize(kSockets);
        ++by_socket_[who.socket % kSockets];
        ++by_tenant_[who.tenant];
    }

    void remove(const Requester& who) {
        --by_socket_[who.socket % kSockets];
        if (--by_tenant_[who.tenant] == 0) {
            by_tenant_.erase(who.tenant);
        }
    }

  private:
    // Sockets that meet in a counter share it. None is charged more than its own tenant holds.
    static constexpr std::size_t kSockets = 8'192;

    unsigned percent_;
    std::map<std::uint64_t, std::uint32_t> by_tenant_;
    std::vector<std::uint32_t> by_socket_;
};

// While a token bucket is empty, a few events pass on loan. The loans are a queue with shares, and
// new tokens repay them first. So the rate holds, and one requester alone gets all of it.
class RateLoans {
  public:
    // There are no loans without a reserve, or if they would double a burst.
    void set_limits(std::uint64_t per_second, unsigned reserve_percent) noexcept {
        places_ = reserve_percent == 0 || per_second < kPlacesMin
                      ? 0
                      : std::clamp(per_second * reserve_percent / 100, kPlacesMin, kPlacesMax);
    }

    // True: the event is allowed. `take_token` is false if the bucket is empty.
    template <typename TakeToken>
    [[nodiscard]] bool take(const Requester& who, const TakeToken& take_token) {
        for (; take_token(); loans_.pop_front()) {
            if (loans_.empty()) {
                return true;
            }
            shares_.remove(loans_.front());
        }
        if (loans_.size() >= places_ || !shares_.may_add(who, places_ - loans_.size())) {
            return false;
        }
        shares_.add(who);
        loans_.push_back(who);
        return true;
    }

  private:
    static constexpr std::uint64_t kPlacesMin = 9;
    static constexpr std::uint64_t kPlacesMax = 256;

    std::uint64_t places_ = 0;
    QueueShares shares_{100};
    std::deque<Requester> loans_;
};

}  // namespace posthaste::routing
