// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/claims/claims_cluster.h"

#include <time.h>

#include <algorithm>
#include <map>

#include "tests/support/hash_key.h"

namespace posthaste::sim {

namespace {

constexpr std::size_t kPieceBytes = 16 * 1'024;  // what controlplane/cluster reads at once
constexpr std::uint64_t kSkewStepMs = 1'013;     // so that timers of two routers rarely coincide

double thread_ms() {
    timespec now{};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return static_cast<double>(now.tv_sec) * 1e3 + static_cast<double>(now.tv_nsec) / 1e6;
}

// From its making until its end.
class Stopwatch {
  public:
    Stopwatch(bool on, double& longest)
        : on_(on), longest_(longest), start_(on ? thread_ms() : 0) {}

    Stopwatch(const Stopwatch&) = delete;
    Stopwatch& operator=(const Stopwatch&) = delete;

    ~Stopwatch() {
        if (on_) {
            longest_ = std::max(longest_, thread_ms() - start_);
        }
    }

  private:
    bool on_;
    double& longest_;
    double start_;
};

}  // namespace

ClaimsCluster::ClaimsCluster(const ClusterOptions& options) : options_(options) {
    claims::PlaneOptions plane;
    plane.store.limits.records_max = options.records_max;
    routers_.resize(options.routers);
    for (unsigned i = 0; i < options.routers; ++i) {
        routers_[i].skew_ms = i * kSkewStepMs;
        routers_[i].plane = std::make_unique<claims::RoutePlane>(plane,
                                                                 claims::RouterId{i + 1},
                                                                 claims::Generation{1, 1'000 + i},
                                                                 i,
                                                                 support::hash_key(i));
    }
}

template <typename Call>
auto ClaimsCluster::timed(PlaneCall kind, const Call& call) {
    const Stopwatch watch(options_.time_calls, longest_[static_cast<std::size_t>(kind)]);
    return call();
}

void ClaimsCluster::connect() {
    for (claims::ConnectionId number = 0; number < links_.size(); ++number) {
        Link& link = links_[number];
        if (link.is_open && routers_[link.ends[0]].side != routers_[link.ends[1]].side) {
            link.is_open = false;
            for (const unsigned end : link.ends) {
                timed(PlaneCall::disconnect,
                      [&] { routers_[end].plane->disconnect(number, now_ms(end)); });
            }
        }
    }
    for (unsigned from = 0; from < size(); ++from) {
        for (unsigned to = from + 1; to < size(); ++to) {
            Router& one = routers_[from];
            Router& other = routers_[to];
            if (one.side != other.side ||
                one.plane->session_of(claims::RouterId{to + 1}) != nullptr) {
                continue;
            }
            const auto link = static_cast<claims::ConnectionId>(links_.size());
            static_cast<void>(timed(PlaneCall::connect, [&] {
                return one.plane->connect(link, true, claims::RouterId{to + 1}, now_ms(from));
            }));
            static_cast<void>(timed(PlaneCall::connect, [&] {
                return other.plane->connect(link, false, std::nullopt, now_ms(to));
            }));
            links_.push_back({.ends = {from, to}});
        }
    }
}

void ClaimsCluster::tick() {
    ++now_ms_;
    for (unsigned i = 0; i < size(); ++i) {
        Router& router = routers_[i];
        // Not more than a piece ahead.
        router.may_send =
            std::min(router.may_send + options_.bytes_per_ms, options_.bytes_per_ms + kPieceBytes);
        if (router.plane->next_due_ms() <= now_ms(i)) {
            timed(PlaneCall::timer, [&] { router.plane->on_timer(now_ms(i)); });
            static_cast<void>(router.plane->take_changes());
            static_cast<void>(router.plane->take_events());
        }
    }
    for (; !packets_.empty() && packets_.front().at_ms <= now_ms_; packets_.pop_front()) {
        const Packet& packet = packets_.front();
        Router& to = routers_[packet.to];
        to.bytes_in += packet.bytes.size();
        timed(PlaneCall::receive,
              [&] { to.plane->receive(packet.link, packet.bytes, now_ms(packet.to)); });
    }
    for (unsigned i = 0; i < size(); ++i) {
        send(i);
    }
}

// The links take turns, a piece each, while the router has bandwidth.
void ClaimsCluster::send(unsigned from) {
    Router& router = routers_[from];
    const auto end_of = [from](const Link& link) { return link.ends[0] == from ? 0U : 1U; };
    for (const claims::ConnectionId number : router.plane->take_senders()) {
        if (Link& link = links_[number]; !std::exchange(link.is_queued[end_of(link)], true)) {
            router.sending.push_back(number);
        }
    }
    while (!router.sending.empty() && router.may_send > 0) {
        const claims::ConnectionId number = router.sending.front();
        router.sending.pop_front();
        Link& link = links_[number];
        const std::uint64_t piece = std::min<std::uint64_t>(router.may_send, kPieceBytes);
        auto bytes = timed(PlaneCall::output,
                           [&] { return router.plane->take_output(number, piece, now_ms(from)); });
        router.may_send -= bytes.size();
        if (bytes.size() == piece) {
            router.sending.push_back(number);
        } else {
            link.is_queued[end_of(link)] = false;
        }
        if (!bytes.empty()) {
            packets_.push_back({now_ms_ + options_.delay_ms,
                                link.ends[1 - end_of(link)],
                                number,
                                std::move(bytes)});
        }
    }
}

bool ClaimsCluster::agree() const {
    std::map<unsigned, std::uint64_t> roots;  // by side
    for (const Router& router : routers_) {
        const std::uint64_t root = router.plane->store().root();
        if (roots.try_emplace(router.side, root).first->second != root) {
            return false;
        }
    }
    return true;
}

bool ClaimsCluster::settle(std::uint64_t ticks_max) {
    for (std::uint64_t i = 0; i < ticks_max; ++i) {
        tick();
        const bool idle = std::all_of(routers_.begin(), routers_.end(), [](const Router& router) {
            return router.plane->next_due_ms() != 0;
        });
        if (idle && agree()) {
            return true;
        }
    }
    return false;
}

std::uint64_t ClaimsCluster::take_bytes_in(unsigned router) {
    return std::exchange(routers_[router].bytes_in, 0);
}

}  // namespace posthaste::sim
