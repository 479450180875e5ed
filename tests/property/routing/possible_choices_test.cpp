// SPDX-License-Identifier: BSD-3-Clause
// possible_choices() against what routers choose while each of them sees another version of a set.
#include "routing/capability/possible_choices.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <set>

#include "routing/lookup/load_table.h"
#include "tests/support/numbered_id.h"

namespace posthaste::routing {
namespace {

class ChangingPool {
  public:
    explicit ChangingPool(unsigned seed) : random_(seed), routers_(1 + seed % 4) {
        for (const unsigned size = 40 + below(400); rows_.size() < size;) {
            join();
        }
        versions_.push_back(rows_);
        for (unsigned count = below(12); count > 0; --count) {
            change();
            versions_.push_back(rows_);
        }
    }

    [[nodiscard]] const std::vector<Provider>& changes() const { return changes_; }

    // As the caller's router has it at the end, with a layer if the set is large.
    [[nodiscard]] std::unique_ptr<const ProviderSet> last_set() const {
        std::vector<ProviderChange> changes;
        for (const auto& [slot, row] : versions_.front()) {
            changes.push_back({.remove = !rows_.contains(slot), .provider = row});
        }
        for (const auto& [slot, row] : rows_) {
            changes.push_back({.provider = row});
        }
        std::erase_if(changes, [this](const ProviderChange& change) {
            return std::ranges::count(changes_, change.provider.agent, &Provider::agent) == 0;
        });
        return ProviderSet::update(*view_of(0, kNoRouter), changes);
    }

    // The provider that gets a message if each step of its way sees a random version. Null: none.
    [[nodiscard]] const Provider* deliver(std::uint64_t key, bool local_first) {
        const Provider* const chosen = choose(kNoRouter, {.key = key, .local_first = local_first});
        return chosen == nullptr || chosen->local()
                   ? chosen
                   : choose(chosen->router, {.key = key, .local_only = true});
    }

  private:
    using Rows = std::map<std::uint32_t, Provider>;

    unsigned below(std::size_t end) { return static_cast<unsigned>(random_() % end); }

    std::uint16_t any_router() {
        const unsigned router = below(routers_);
        return router == 0 ? kNoRouter : static_cast<std::uint16_t>(router);
    }

    Provider& join() {
        ++last_slot_;
        return rows_[last_slot_] = {.agent = support::numbered_id(last_slot_ * 7'919),
                                    .agent_slot = last_slot_,
                                    .router = any_router(),
                                    .priority = static_cast<std::uint16_t>(below(3))};
    }

    void change() {
        const unsigned kind = below(5);
        Provider& row = kind == 0 ? join() : std::next(rows_.begin(), below(rows_.size()))->second;
        changes_.push_back(row);
        row.state = kind == 1 ? static_cast<AgentState>(below(3)) : row.state;
        row.router = kind == 2 ? any_router() : row.router;
        row.priority = kind == 3 ? static_cast<std::uint16_t>(below(3)) : row.priority;
        changes_.push_back(row);
        if (kind == 4) {
            rows_.erase(changes_.back().agent_slot);
        }
    }

    const ProviderSet* view_of(std::size_t version, std::uint16_t router) const {
        auto& view = views_[{version, router}];
        if (view == nullptr) {
            std::vector<ProviderChange> changes;
            for (auto [slot, row] : versions_[version]) {
                row.router = row.router == router ? kNoRouter : row.local() ? 9 : row.router;
                changes.push_back({.provider = row});
            }
            view = ProviderSet::make(nullptr, changes);
        }
        return view.get();
    }

    // As the stage `capability` does. The routes may be newer than the set.
    const Provider* choose(std::uint16_t router, const Ask& ask) {
        const std::size_t version = below(versions_.size());
        const Rows& routes = versions_[version + below(versions_.size() - version)];
        const ProviderSet& set = *view_of(version, router);
        ChoiceContext context{mask_, loads_, conversations_};
        const Provider* const first = set.choose(ask, context);
        const ProviderList all = set.providers();
        for (std::size_t i = 0; first != nullptr && i <= 16; ++i) {
            const Provider& next = all[(set.index_of(*first) + i) % all.size()];
            const auto route = routes.find(next.agent_slot);
            if ((i == 0 || next.state == AgentState::running) &&
                (next.local() || !ask.local_only) && route != routes.end() &&
                route->second.state != AgentState::stopped &&
                next.local() == (route->second.router == router)) {
                return &next;
            }
        }
        return nullptr;
    }

    std::mt19937 random_;
    unsigned routers_;
    std::uint32_t last_slot_ = 0;
    Rows rows_;
    std::vector<Rows> versions_;
    std::vector<Provider> changes_;
    mutable std::map<std::pair<std::size_t, std::uint16_t>, std::unique_ptr<const ProviderSet>>
        views_;
    RouterMask mask_;
    LoadTable loads_;
    FlowCache conversations_{8};
};

TEST(possible_choices, are_few_and_include_every_provider_that_can_get_the_message) {
    std::size_t searches = 0;
    std::size_t known = 0;
    std::size_t named = 0;
    for (unsigned seed = 0; seed < 60; ++seed) {
        ChangingPool pool(seed);
        const auto set = pool.last_set();
        const ChoicePeriod period{.set = *set,
                                  .changes = pool.changes(),
                                  .was_usable = [](const Provider&) { return true; },
                                  .local_first = seed % 3 == 0};
        for (std::uint64_t key = 0; key < 400; ++key, ++searches) {
            const auto choices = possible_choices(period, mix(key + 1));
            known += choices ? 1 : 0;
            named += choices ? choices->size() : 0;
            for (int tries = 0; choices && tries < 20; ++tries) {
                const Provider* const got = pool.deliver(mix(key + 1), period.local_first);
                const Provider* const row =
                    got == nullptr ? nullptr : set->of_slot(got->agent_slot);
                ASSERT_TRUE(row == nullptr || std::ranges::count(*choices, row) == 1)
                    << "seed " << seed << ", key " << key;
            }
        }
    }
    EXPECT_GT(known, searches * 99 / 100);
    EXPECT_LT(named, 3 * known);
}

}  // namespace
}  // namespace posthaste::routing
