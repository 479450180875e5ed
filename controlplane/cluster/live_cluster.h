// SPDX-License-Identifier: BSD-3-Clause
// LiveCluster: the ClusterSource of the running router, and the commands on it. Control thread
// only.
#pragma once

#include <span>

#include "controlplane/cluster/cluster_commands.h"
#include "controlplane/router.h"

namespace posthaste::controlplane {

class LiveCluster final : public ClusterSource {
  public:
    // `router` must have a cluster, and must outlive the object.
    explicit LiveCluster(Router& router) : router_(router), commands_(*this, router.events) {}

    [[nodiscard]] ClusterCommands& commands() noexcept { return commands_; }

    // Records new events in the event log. `events`: those of the route plane.
    void follow(std::span<const gossip::claims::Event> events);

    [[nodiscard]] std::string node() const override { return cluster_node(router_.config); }

    [[nodiscard]] std::string name() const override { return router_.config.cluster.name; }

    [[nodiscard]] std::uint16_t port() const override { return router_.config.cluster.port; }

    [[nodiscard]] bool has_seeds() const override { return !router_.config.cluster.seeds.empty(); }

    [[nodiscard]] std::vector<gossip::membership::MemberView> members() const override {
        return router_.cluster->membership().members();
    }

    [[nodiscard]] std::vector<RouterMember> routers() const override {
        return router_.cluster->routers();
    }

    [[nodiscard]] const RouterMember* router(gossip::claims::RouterId id) const override {
        return router_.cluster->router(id);
    }

    [[nodiscard]] const gossip::membership::MembershipCounters& counters() const override {
        return router_.cluster->membership().counters();
    }

    [[nodiscard]] ClusterCounters sockets() const override { return router_.cluster->counters(); }

    [[nodiscard]] ClusterRoutesCounts feed() const override {
        return router_.cluster_routes->counts();
    }

    [[nodiscard]] unsigned health_score() const override {
        return router_.cluster->membership().health_score();
    }

    [[nodiscard]] std::size_t keys() const override {
        return router_.cluster->membership().keyring().keys().size();
    }

    [[nodiscard]] gossip::claims::RoutePlane& routes() override {
        return router_.cluster->routes();
    }

    [[nodiscard]] std::uint64_t now_ms() const override { return router_.now_ms(); }

    [[nodiscard]] std::uint64_t claims_ms() const override {
        return router_.cluster->claims_ms(router_.now_ms());
    }

    void join(const std::vector<gossip::membership::SocketAddress>& seeds) override {
        router_.cluster->membership().join(seeds, router_.now_ms());
    }

    void leave() override { router_.cluster->membership().leave(router_.now_ms()); }

    [[nodiscard]] bool leaving() const override {
        return router_.cluster->membership().leaving() || router_.cluster->membership().left();
    }

    [[nodiscard]] tl::expected<void, std::string> force_leave(std::string_view member,
                                                              bool prune) override {
        return router_.cluster->membership().force_leave(member, prune, router_.now_ms());
    }

    [[nodiscard]] tl::expected<std::uint32_t, std::string> ask_keys(
        gossip::membership::KeyAction action, std::string_view key) override {
        return router_.cluster->membership().ask_keys(action, key, router_.now_ms());
    }

  private:
    Router& router_;
    ClusterCommands commands_;
};

}  // namespace posthaste::controlplane
