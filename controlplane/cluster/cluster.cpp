// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/cluster.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <ctime>
#include <utility>

#include "controlplane/cluster/cluster_options.h"
#include "controlplane/cluster/transport.h"
#include "controlplane/process/version.h"

namespace posthaste::controlplane {

namespace {

using gossip::membership::MemberEvent;

constexpr unsigned kBindAttempts = 16;

// Only CLOCK_BOOTTIME counts while the machine sleeps. It is read first, so a delay is no sleep.
std::uint64_t slept_ms() noexcept {
    const auto ms_of = [](clockid_t clock) {
        timespec time{};
        clock_gettime(clock, &time);
        return time.tv_sec * 1'000 + time.tv_nsec / 1'000'000;
    };
    const std::int64_t since_boot = ms_of(CLOCK_BOOTTIME);
    return static_cast<std::uint64_t>(
        std::max<std::int64_t>(since_boot - ms_of(CLOCK_MONOTONIC), 0));
}

struct MemberSockets {
    Descriptor datagrams;
    Descriptor listener;
    SocketAddress address;
};

// Opens UDP and TCP sockets on the same port. With port 0 the kernel picks a TCP port whose UDP
// port may be in use; another one is then tried.
std::expected<MemberSockets, std::string> open_member_sockets(const SocketAddress& wanted) {
    for (unsigned attempt = 1;; ++attempt) {
        auto listener = open_listener(wanted);
        if (!listener) {
            return std::unexpected(listener.error());
        }
        SocketAddress address = wanted;
        address.port = bound_port(*listener);
        auto datagrams = open_datagrams(address);
        if (datagrams) {
            return MemberSockets{std::move(*datagrams), std::move(*listener), address};
        }
        if (wanted.port != 0 || attempt == kBindAttempts) {
            return std::unexpected(datagrams.error());
        }
    }
}

SocketAddress announced_fabric(const ClusterConfig& config, const ClusterStart& start) {
    const auto outside = seed_address(config.announce, config.port);
    const routing::IpAddress ip =
        outside && start.fabric == config.address ? ip_of(*outside) : start.fabric;
    return seed_address(config.announce_fabric, start.fabric_port)
        .value_or(socket_address(ip, start.fabric_port));
}

std::expected<gossip::seal::Keyring, std::string> keyring_of(const std::vector<std::string>& keys) {
    gossip::seal::Keyring keyring;
    for (const std::string& key : keys) {
        if (const auto installed = keyring.install(key); !installed) {
            return std::unexpected("cluster keys: " + installed.error());
        }
    }
    return keyring;
}

}  // namespace

Cluster::Cluster(std::unique_ptr<Transport> transport) : transport_(std::move(transport)) {}

Cluster::~Cluster() = default;

void Cluster::close() {
    transport_->close();
}

std::expected<std::unique_ptr<Cluster>, std::string> Cluster::open(const ClusterConfig& config,
                                                                   const std::string& node,
                                                                   const ClusterStart& start,
                                                                   std::uint64_t now_ms) {
    if (!config.address) {
        return std::unexpected(std::string("cluster: this router has no usable address"));
    }
    auto members = open_member_sockets(socket_address(*config.address, config.port));
    if (!members) {
        return std::unexpected("cluster " + members.error());
    }
    auto routes = open_listener(socket_address(*config.address, config.route_port));
    if (!routes) {
        return std::unexpected("cluster " + routes.error());
    }
    auto watch = Watch::open();
    if (!watch) {
        return std::unexpected(watch.error());
    }
    auto keyring = keyring_of(start.keys);
    if (!keyring) {
        return std::unexpected(keyring.error());
    }
    const gossip::claims::RouterId self = router_id_of(config.name, node);
    auto tags = router_tags(
        self,
        config.announce_route_port != 0 ? config.announce_route_port : bound_port(*routes),
        announced_fabric(config, start),
        start.second_fabric);
    tags.emplace(kVersionTag, version());
    tags.insert(start.tags.begin(), start.tags.end());
    auto options = membership_options(config, node, members->address, tags);
    if (!options) {
        return std::unexpected(options.error());
    }
    auto transport = std::make_unique<Transport>(Transport::Parts{
        .config = config,
        .self = self,
        .start = start,
        .membership = std::move(*options),
        .keyring = std::move(*keyring),
        .watch = std::move(*watch),
        .datagrams = std::move(members->datagrams),
        .member_listener = std::move(members->listener),
        .route_listener = std::move(*routes),
        .now_ms = now_ms,
    });
    if (!transport->watch_all()) {
        return std::unexpected(std::string("cluster: cannot add the sockets to epoll"));
    }
    return std::unique_ptr<Cluster>(new Cluster(std::move(transport)));
}

void Cluster::set_config(const ClusterConfig& config) {
    // The seeds are valid, because the configuration was checked.
    if (auto options = membership_options(config, {}, transport_->address, {})) {
        transport_->set_seeds(config, std::move(*options));
    }
    transport_->plane.set_options(plane_options(config));
}

bool Cluster::take_keys_of_file(const std::vector<std::string>& keys) {
    return transport_->take_keys_of_file(*keyring_of(keys));
}

int Cluster::epoll_fd() const noexcept {
    return transport_->watch.fd();
}

bool Cluster::turn(std::uint64_t now_ms) {
    for (const auto& [name, text] : take_direct(kCallMe.front())) {
        const auto& all = transport_->routers.all();
        const auto asker =
            std::ranges::find(all, name, [](const auto& each) { return each.second.name; });
        if (asker != all.end()) {
            transport_->links.hang_up_stale(asker->first, transport_->claims_ms(now_ms));
            transport_->update_session(asker->second, now_ms);
        }
    }
    for (const auto& [name, text] : take_direct(Introductions::kTopic)) {
        introduce(std::string_view(text).substr(1), now_ms);
    }
    return transport_->turn(now_ms);
}

std::vector<MemberEvent> Cluster::take_member_events() {
    return std::exchange(transport_->member_events, {});
}

std::vector<gossip::claims::Event> Cluster::take_route_events() {
    return std::exchange(transport_->route_events, {});
}

std::vector<RouterMember> Cluster::take_router_changes(std::size_t most) {
    return transport_->routers.take_changes(most);
}

DirectMessages Cluster::take_direct(char topic) {
    DirectMessages& wanted = direct_[topic];
    for (auto& message : transport_->membership.take_direct()) {
        const auto queue = direct_.find(message.second[0]);  // an empty text has '\0' there
        if (queue != direct_.end() && queue->second.size() < kEventsMax) {
            queue->second.push_back(std::move(message));
        }
    }
    return std::exchange(wanted, {});
}

void Cluster::receive_from_fabric(std::span<const std::uint8_t> datagram) {
    transport_->fabric_links.receive(datagram);
}

FabricDatagrams Cluster::take_fabric_output() {
    return transport_->fabric_links.take_output();
}

void Cluster::set_reached(gossip::claims::RouterId router, bool reached, std::uint64_t now_ms) {
    const RouterMember* const member = transport_->routers.find(router);
    const bool returns = reached && member != nullptr && !member->reached;
    if (const auto changed = transport_->routers.set_reached(router, reached)) {
        transport_->apply(*changed, now_ms);
    } else if (returns) {  // the fabric tells of a restart sooner than gossip
        transport_->update_session(*member, now_ms);
    }
}

gossip::membership::Membership& Cluster::membership() noexcept {
    return transport_->membership;
}

gossip::claims::RoutePlane& Cluster::routes() noexcept {
    return transport_->plane;
}

const RouterMember* Cluster::router(gossip::claims::RouterId id) const {
    return transport_->routers.find(id);
}

std::vector<RouterMember> Cluster::routers() const {
    std::vector<RouterMember> routers;
    for (const auto& [id, router] : transport_->routers.all()) {
        routers.push_back(router);
    }
    return routers;
}

const std::set<std::string>& Cluster::left_out_routers() const noexcept {
    return transport_->routers.left_out();
}

gossip::claims::RouterId Cluster::self() const noexcept {
    return transport_->self;
}

bool Cluster::has_seeds() const noexcept {
    return !transport_->seeds.empty() || !transport_->unresolved_seeds.empty();
}

bool Cluster::has_met_member() const noexcept {
    return transport_->has_met_member;
}

std::uint64_t Cluster::claims_ms(std::uint64_t now_ms) const noexcept {
    return transport_->claims_ms(now_ms);
}

void Cluster::follow_wall_clock(std::uint64_t ahead_ms) noexcept {
    transport_->claims_clock.follow(ahead_ms);
    transport_->claims_clock.note_sleep(slept_ms());
}

SocketAddress Cluster::address() const noexcept {
    return transport_->address;
}

SocketAddress Cluster::route_address() const noexcept {
    return transport_->route_address;
}

Completeness::Join Cluster::join_state(std::uint64_t now_ms) const {
    return transport_->join_state(now_ms);
}

std::vector<std::uint8_t> Cluster::introduction_of(const std::string& name,
                                                   std::uint64_t now_ms) const {
    return transport_->introductions.of(name, now_ms);
}

bool Cluster::introduce(std::string_view introduction, std::uint64_t now_ms) {
    const std::span bytes(reinterpret_cast<const std::uint8_t*>(introduction.data()),
                          introduction.size());
    return transport_->introductions.take(bytes, std::nullopt, now_ms);
}

ClusterTroubles Cluster::troubles(std::uint64_t now_ms) const {
    return transport_->troubles(now_ms);
}

ClusterCounters Cluster::counters() const {
    return transport_->counters();
}

}  // namespace posthaste::controlplane
