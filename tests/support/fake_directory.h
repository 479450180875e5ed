// SPDX-License-Identifier: BSD-3-Clause
// FakeDirectory: what queries are answered from, as a test says.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/agents/query.h"
#include "routing/capability/provider_set.h"

namespace posthaste::support {

class FakeDirectory final : public controlplane::Directory {
  public:
    std::map<std::string, std::unique_ptr<const routing::ProviderSet>, std::less<>> sets;
    std::map<std::uint32_t, routing::Load> loads;  // by agent slot
    routing::RouterMask mask;
    std::vector<std::string> discovered;
    bool has_lost_router = false;
    routing::Missing lacks = routing::Missing::nothing;

    [[nodiscard]] routing::Missing missing(const controlplane::Query& /*query*/,
                                           const routing::ProviderSet* /*set*/,
                                           std::uint64_t /*now_ms*/) override {
        return lacks;
    }

    [[nodiscard]] const routing::ProviderSet* providers(std::string_view name,
                                                        std::uint64_t /*now_ms*/) override {
        const auto held = sets.find(name);
        return held == sets.end() ? nullptr : held->second.get();
    }

    void discover(std::string_view name, std::uint64_t /*now_ms*/) override {
        discovered.emplace_back(name);
    }

    [[nodiscard]] routing::Listeners listeners(std::string_view name,
                                               std::uint64_t /*now_ms*/) const override {
        const auto held = sets.find(name);
        return {held == sets.end() ? nullptr : held->second.get()};
    }

    [[nodiscard]] bool hides(const routing::Provider& /*provider*/,
                             std::uint64_t /*asker*/) const override {
        return false;
    }

    [[nodiscard]] std::uint64_t settled_for_ms(const routing::Provider& /*provider*/,
                                               std::uint64_t /*now_ms*/) const override {
        return UINT64_MAX;
    }

    [[nodiscard]] std::uint64_t out_for_ms(const routing::Provider& /*provider*/,
                                           std::uint64_t /*now_ms*/) const override {
        return 0;
    }

    [[nodiscard]] std::uint64_t unchanged_for_ms(const routing::Provider& /*provider*/,
                                                 std::uint64_t /*now_ms*/) const override {
        return UINT64_MAX;
    }

    [[nodiscard]] bool prefers_local_providers() const override { return false; }

    [[nodiscard]] bool is_live_member(std::uint16_t /*router*/) const override { return false; }

    [[nodiscard]] bool has_changed_providers(const controlplane::Query& /*query*/,
                                             std::uint64_t /*now_ms*/) const override {
        return false;
    }

    [[nodiscard]] bool is_complete(const controlplane::Query& /*query*/,
                                   const routing::ProviderSet& /*set*/,
                                   std::uint64_t /*now_ms*/) const override {
        return false;
    }

    [[nodiscard]] std::optional<std::vector<const routing::Provider*>> possible_choices(
        const controlplane::Query& /*query*/,
        const routing::ProviderSet& /*set*/,
        std::uint64_t /*conversation*/,
        std::uint64_t /*now_ms*/) const override {
        return std::nullopt;
    }

    [[nodiscard]] Formers formers(const controlplane::Query& /*query*/,
                                  std::uint64_t /*now_ms*/) const override {
        return {};
    }

    [[nodiscard]] routing::Load load(const routing::Provider& provider) const override {
        const auto held = loads.find(provider.agent_slot);
        return held == loads.end() ? routing::Load{} : held->second;
    }

    [[nodiscard]] const routing::RouterMask& routers() const override { return mask; }

    [[nodiscard]] bool has_lost_router_since(std::uint64_t /*at_ms*/) const override {
        return has_lost_router;
    }

    [[nodiscard]] std::string_view router_name(std::uint16_t /*router*/) const override {
        return "west";
    }
};

}  // namespace posthaste::support
