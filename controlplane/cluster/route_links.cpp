// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/route_links.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace posthaste::controlplane {

namespace {

using gossip::claims::ConnectionId;
using gossip::claims::RouterId;
using gossip::seal::SealedStream;

constexpr unsigned kTakesPerTurn = 4;
constexpr std::size_t kLinkReadBytes = 16 * 1'024;
constexpr std::size_t kTakeBytes = 64 * 1'024;
constexpr std::size_t kHelloBytes = gossip::claims::kHelloFrameBytes;
constexpr std::uint64_t kCareMs = 10;
constexpr unsigned kCallsAtOnce = 16;  // in each kCareMs

// The router that the first message names; nullopt: it is not a hello of this cluster.
std::optional<RouterId> who_says_hello(std::span<const std::uint8_t> first, std::uint32_t cluster) {
    gossip::claims::FrameReader frames(cluster);
    frames.add(first);
    const auto frame = frames.next();
    if (!frame || !*frame) {
        return std::nullopt;
    }
    const auto message = gossip::claims::decode((*frame)->kind, (*frame)->body);
    const auto* const hello = message ? std::get_if<gossip::claims::Hello>(&*message) : nullptr;
    return hello == nullptr ? std::nullopt : std::optional(hello->router);
}

}  // namespace

RouteLinks::RouteLinks(Watch& watch,
                       gossip::claims::RoutePlane& plane,
                       const Routers& routers,
                       const gossip::seal::Keyring& keyring,
                       const std::string& cluster,
                       const routing::IpAddress& local,
                       const LinkLimits& limits,
                       std::uint64_t random_seed)
    : watch_(watch),
      plane_(plane),
      routers_(routers),
      keyring_(keyring),
      cluster_(gossip::claims::cluster_hash(cluster)),
      local_(local),
      limits_(limits),
      random_state_(random_seed),
      room_(kLinkReadBytes) {}

std::uint64_t RouteLinks::draw() {
    random_state_ += routing::kMixStep;
    return routing::mix(random_state_);
}

SealedStream RouteLinks::new_seal(bool initiated) const {
    gossip::seal::Challenge challenge;
    gossip::seal::Nonce nonce;
    fill_random(challenge);
    fill_random(nonce);
    return {keyring_, initiated, challenge, nonce};
}

ConnectionId RouteLinks::next_number() {
    do {
        last_number_ = (last_number_ + 1) & ~kFabricConnectionBit;
    } while (links_.contains(last_number_));
    return last_number_;
}

void RouteLinks::refuse(LinkRefusal why) {
    ++counters_.refused[static_cast<std::size_t>(why)];
}

RouteLinks::Link* RouteLinks::add(Descriptor socket, bool initiated, std::uint64_t now_ms) {
    const ConnectionId number = next_number();
    Link link{.tcp = TcpStream(std::move(socket), {Watched::route_link, number}, initiated),
              .seal = new_seal(initiated),
              .initiated = initiated,
              .router = std::nullopt,
              .from = {},
              .begun_ms = now_ms,
              .known_to_plane = false,
              .first = {}};
    if (!link.tcp.watch(watch_)) {
        return nullptr;
    }
    return &links_.emplace(number, std::move(link)).first->second;
}

void RouteLinks::greet(Link& link) {
    const auto preamble = link.seal.preamble();
    link.tcp.out().insert(link.tcp.out().end(), preamble.begin(), preamble.end());
    // If the connection is broken, the next read reports it.
    static_cast<void>(link.tcp.flush(watch_));
}

std::optional<LinkRefusal> RouteLinks::judge_caller(const routing::IpAddress& from,
                                                    std::uint64_t now_ms) {
    const std::size_t known =
        from.is_none() ? std::min<std::size_t>(routers_.all().size(), 4) : routers_.at(from);
    if (known == 0) {
        return LinkRefusal::unknown_source;
    }
    if (callers_.size() >= limits_.links_max) {
        std::erase_if(callers_,
                      [this](const auto& entry) { return routers_.at(entry.first) == 0; });
    }
    auto& bucket =
        callers_.try_emplace(from, routing::TokenBucket(limits_.calls_per_second)).first->second;
    if (!bucket.take(static_cast<std::uint32_t>(now_ms))) {
        return LinkRefusal::too_often;
    }
    const auto strangers = std::ranges::count_if(links_, [&from](const auto& entry) {
        return !entry.second.known_to_plane && !entry.second.initiated && entry.second.from == from;
    });
    if (links_.size() >= limits_.links_max ||
        static_cast<std::size_t>(strangers) >= limits_.strangers_max * known) {
        return LinkRefusal::too_many_links;
    }
    return std::nullopt;
}

void RouteLinks::accept(const Descriptor& listener, std::uint64_t now_ms) {
    for (unsigned i = 0; i < kAcceptsPerTurn; ++i) {
        auto accepted = accept_one(listener);
        if (!accepted) {
            return;
        }
        routing::IpAddress from = ip_of(accepted->second);
        if (limits_.takes_any_source && routers_.at(from) == 0) {
            from = {};
        }
        if (const auto why = judge_caller(from, now_ms)) {
            refuse(*why);
            continue;
        }
        if (Link* const link = add(std::move(accepted->first), false, now_ms)) {
            ++counters_.accepted;
            link->from = from;
            greet(*link);
        }
    }
}

void RouteLinks::call(const RouterMember& router, std::uint64_t now_ms) {
    ++counters_.dialled;
    auto socket = links_.size() < limits_.links_max
                      ? begin_connect(local_, socket_address(router.management, router.route_port))
                      : std::nullopt;
    Link* const link = socket ? add(std::move(*socket), true, now_ms) : nullptr;
    if (link == nullptr) {
        ++counters_.dials_failed;
        calls_[router.id].failed(now_ms, draw());
        return;
    }
    name_router(last_number_, *link, router.id);
}

void RouteLinks::name_router(ConnectionId number, Link& link, RouterId router) {
    link.router = router;
    by_router_.emplace(router, number);
}

void RouteLinks::queue_to_send(ConnectionId number, Link& link) {
    if (!std::exchange(link.is_queued, true)) {
        sending_.push_back(number);
    }
}

bool RouteLinks::serve(ConnectionId number, const TurnBudget& budget, std::uint64_t now_ms) {
    const auto found = links_.find(number);
    if (found == links_.end()) {
        return false;
    }
    Link& link = found->second;
    queue_to_send(number, link);  // its socket may take more now
    if (link.tcp.connecting()) {
        if (!link.tcp.finish_connect(watch_)) {
            end(number, End::lost, now_ms);
            return false;
        }
        greet(link);
    }
    for (unsigned i = 0; i < kReadsPerTurn; ++i) {
        std::size_t count = 0;
        switch (link.tcp.read(room_, count)) {
            case TcpStream::Read::nothing:
                return false;
            case TcpStream::Read::ended:
                end(number, End::lost, now_ms);
                return false;
            case TcpStream::Read::bytes:
                if (!take(number, std::span(room_).first(count), now_ms)) {
                    return false;
                }
        }
        if (budget.spent()) {
            return true;
        }
    }
    return true;
}

bool RouteLinks::take(ConnectionId number,
                      std::span<const std::uint8_t> bytes,
                      std::uint64_t now_ms) {
    Link& link = links_.at(number);
    plain_.clear();
    if (const auto opened = link.seal.open(bytes, plain_); !opened) {
        ++counters_.seal_refused[static_cast<std::size_t>(opened.error())];
        end(number, End::refused, now_ms);
        return false;
    }
    if (!link.known_to_plane && link.initiated && link.seal.ready()) {
        if (!plane_.connect(number, true, link.router, now_ms)) {
            end(number, End::refused, now_ms);
            return false;
        }
        link.known_to_plane = true;
    }
    if (link.known_to_plane) {
        plane_.receive(number, plain_, now_ms);
    } else {
        link.first.insert(link.first.end(), plain_.begin(), plain_.end());
        if (link.first.size() >= kHelloBytes && !introduce(number, link, now_ms)) {
            return false;
        }
    }
    if (plane_.closed(number)) {
        end(number, End::refused, now_ms);
        return false;
    }
    return true;
}

bool RouteLinks::introduce(ConnectionId number, Link& link, std::uint64_t now_ms) {
    if (const auto named = who_says_hello(link.first, cluster_)) {
        name_router(number, link, *named);
        const RouterMember* const router = routers_.find(*named);
        if (router == nullptr || (router->management != link.from && !limits_.takes_any_source)) {
            refuse(LinkRefusal::foreign_router);
            end(number, End::refused, now_ms);
            return false;
        }
    }
    // The plane refuses a message that is not a hello, and counts it under its own name.
    if (!plane_.connect(number, false, link.router, now_ms)) {
        end(number, End::refused, now_ms);
        return false;
    }
    link.known_to_plane = true;
    plane_.receive(number, link.first, now_ms);
    link.first = {};
    return true;
}

void RouteLinks::maintain(std::uint64_t now_ms) {
    if (now_ms < maintained_ms_) {
        return;
    }
    maintained_ms_ = now_ms + kCareMs;
    end_overdue(now_ms);
    // The routers take turns, so that those which fail at once do not keep the others waiting.
    const RouterId self = plane_.store().self();
    const auto& all = routers_.all();
    auto next = all.upper_bound(called_);
    for (std::size_t i = 0, calls = 0; i < all.size() && calls < kCallsAtOnce; ++i, ++next) {
        next = next == all.end() ? all.begin() : next;
        const auto& [id, router] = *next;
        if (self < id && router.membership == gossip::claims::Membership::alive &&
            !by_router_.contains(id) && now_ms >= calls_[id].due_ms()) {
            call(router, now_ms);
            called_ = id;
            ++calls;
        }
    }
    if (calls_.size() > 2 * routers_.all().size()) {
        std::erase_if(calls_,
                      [this](const auto& entry) { return routers_.find(entry.first) == nullptr; });
    }
}

void RouteLinks::end_overdue(std::uint64_t now_ms) {
    std::vector<std::pair<ConnectionId, End>> ended;
    for (const auto& [number, link] : links_) {
        if (plane_.closed(number)) {
            ended.emplace_back(number, End::refused);
        } else if (!link.known_to_plane && now_ms >= link.begun_ms + limits_.handshake_ms) {
            ended.emplace_back(number, End::lost);
            if (!link.tcp.connecting()) {
                refuse(LinkRefusal::handshake_timeout);
            }
        }
    }
    for (const auto& [number, how] : ended) {
        end(number, how, now_ms);
    }
}

bool RouteLinks::send(const TurnBudget& budget, std::uint64_t now_ms) {
    for (const ConnectionId number : plane_.take_senders()) {
        if (const auto found = links_.find(number); found != links_.end()) {
            queue_to_send(number, found->second);
        }
    }
    for (std::size_t left = sending_.size(); left > 0; --left) {
        const ConnectionId number = sending_.front();
        sending_.pop_front();
        if (const auto found = links_.find(number); found != links_.end()) {
            found->second.is_queued = false;
            if (send_some(number, found->second, budget, now_ms)) {
                queue_to_send(number, found->second);
            }
        }
        if (budget.spent()) {
            break;
        }
    }
    return !sending_.empty();
}

bool RouteLinks::send_some(ConnectionId number,
                           Link& link,
                           const TurnBudget& budget,
                           std::uint64_t now_ms) {
    for (unsigned i = 0; i < kTakesPerTurn; ++i) {
        if (link.tcp.waiting() == 0) {
            if (!link.known_to_plane) {
                return false;
            }
            const auto bytes = plane_.take_output(number, kTakeBytes, now_ms);
            if (bytes.empty()) {
                return false;
            }
            link.seal.seal(bytes, link.tcp.out());
        }
        if (!link.tcp.flush(watch_)) {
            end(number, End::lost, now_ms);
            return false;
        }
        if (link.tcp.waiting() > 0) {
            return false;  // wait until the socket takes more
        }
        if (budget.spent()) {
            return true;
        }
    }
    return true;
}

void RouteLinks::hang_up(RouterId router, std::uint64_t now_ms) {
    for (auto found = by_router_.find(router); found != by_router_.end();
         found = by_router_.find(router)) {
        end(found->second, End::lost, now_ms);
    }
}

// Its reset would come only after TCP's next repetition, which an outage delays by seconds.
void RouteLinks::hang_up_stale(RouterId router, std::uint64_t now_ms) {
    constexpr std::uint64_t kNewMs = 2'000;
    const auto found = by_router_.find(router);
    if (found != by_router_.end() && now_ms >= links_.at(found->second).begun_ms + kNewMs) {
        end(found->second, End::lost, now_ms);
    }
}

void RouteLinks::call_anew(RouterId router, std::uint64_t now_ms) {
    const auto found = by_router_.find(router);
    if (found != by_router_.end() && links_.at(found->second).tcp.connecting()) {
        end(found->second, End::lost, now_ms);
    }
    calls_.erase(router);
}

void RouteLinks::postpone_call(RouterId router, std::uint64_t until_ms) {
    calls_[router].postpone(until_ms);
}

bool RouteLinks::is_stalled(RouterId router) const {
    const auto* const session = plane_.session_of(router);
    const auto found = session == nullptr ? links_.end() : links_.find(session->connection());
    return found != links_.end() && found->second.tcp.is_stalled();
}

void RouteLinks::end(ConnectionId number, End how, std::uint64_t now_ms) {
    const auto found = links_.find(number);
    const Link& link = found->second;
    const auto* const session = link.router ? plane_.session_of(*link.router) : nullptr;
    const auto why = plane_.closed(number);
    const bool moved_to_fabric = session != nullptr &&
                                 why == gossip::claims::Refusal::duplicate_session &&
                                 (session->connection() & kFabricConnectionBit) != 0;
    const bool was_up = moved_to_fabric || (session != nullptr && session->connection() == number);
    counters_.ended += was_up ? 1 : 0;
    if (link.initiated) {
        Backoff& calls = calls_[*link.router];
        // A duplicate or slow connection is not a refusal. A peer that accepts our greeting and
        // then ends the connection has refused us.
        const bool benign = why == gossip::claims::Refusal::slow_peer ||
                            why == gossip::claims::Refusal::duplicate_session;
        const bool refused = !benign && (how == End::refused || (link.known_to_plane && !was_up));
        if (refused) {
            calls.refused(now_ms, draw());
        } else {
            if (was_up) {
                calls.succeeded();
            }
            calls.failed(now_ms, draw());
        }
        counters_.dials_failed += was_up ? 0 : 1;
    }
    if (link.router) {
        const auto [first, last] = by_router_.equal_range(*link.router);
        by_router_.erase(std::find_if(
            first, last, [number](const auto& entry) { return entry.second == number; }));
    }
    plane_.disconnect(number, now_ms);
    links_.erase(found);
}

}  // namespace posthaste::controlplane
