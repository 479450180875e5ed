// SPDX-License-Identifier: BSD-3-Clause
// The herd after a start does not wait for the disk.
#include <gtest/gtest.h>

#include "controlplane/store/saved_agents.h"
#include "tests/support/eventually.h"
#include "tests/support/hash_key.h"
#include "tests/support/scratch_directory.h"
#include "tests/unit/controlplane/store/stored_agents.h"

namespace posthaste::controlplane {
namespace {

class deferred_changes : public ::testing::Test {
  protected:
    static constexpr unsigned kKeyless = 0;

    // Starts from a store with so many agents. All but one have a key.
    void start(std::size_t count) {
        std::vector<StoreChange> all;
        for (unsigned number = 0; number < count; ++number) {
            StoredAgent agent = stored_agent(number);
            agent.owner.bytes[0] = number == kKeyless ? 0 : 1;
            all.emplace_back(std::move(agent));
        }
        ASSERT_TRUE((*StoreFile::open(path_))->write(all));
        store_ = *Store::open({.path = path_, .commit_ms = 1, .cluster = "c", .node = "n"});
        saved_ = std::make_unique<SavedAgents>(rib_, *store_, std::vector<SavedPort>{{"edge"}});
        ASSERT_TRUE(saved_->load(0, [] {}));
    }

    // Registers the agent with a higher epoch. True: its answer must wait.
    bool returns(unsigned number, const std::string& name = {}) {
        const routing::AgentId agent = support::numbered_id(number);
        routing::Registration again = rib_.find_agent(agent)->registration;
        ++again.epoch;
        again.name = name.empty() ? again.name : name;
        EXPECT_TRUE(rib_.register_agent(again, 0));
        rib_.set_claimed(agent, 1, again.since + 1);
        saved_->turn(0);
        return saved_->awaited(agent) != 0;
    }

    support::ScratchDirectory root_;
    std::string path_ = root_ / "store.db";
    routing::Rib rib_{{.routes_max = 20'000}, support::hash_key(1)};
    std::unique_ptr<Store> store_;
    std::unique_ptr<SavedAgents> saved_;
};

TEST_F(deferred_changes, are_written_when_the_herd_is_over) {
    start(SavedAgents::kHerdMin);
    EXPECT_FALSE(returns(7));
    EXPECT_EQ(saved_->unwritten().deferred, std::deque{support::numbered_id(7)});
    saved_->write_deferred(100);
    saved_->write_deferred(100 + SavedAgents::kHerdQuietMs - 1);
    EXPECT_EQ(saved_->counts().deferred, 1U);
    saved_->write_deferred(100 + SavedAgents::kHerdQuietMs);
    EXPECT_EQ(saved_->counts().deferred, 0U);
    saved_->turn();
    ASSERT_TRUE(support::eventually([this] { return store_->durable() == 1; }));
    saved_.reset();
    store_.reset();
    const std::vector<StoredAgent> rows = agents_in(path_);
    const auto row = std::ranges::find(rows, support::numbered_id(7), &StoredAgent::agent);
    ASSERT_NE(row, rows.end());
    EXPECT_EQ(row->epoch, 1U);
    EXPECT_EQ(row->since, 1U);
}

TEST_F(deferred_changes, are_only_new_sessions_of_agents_with_a_key_soon_after_the_start) {
    start(SavedAgents::kHerdMin);
    EXPECT_TRUE(returns(kKeyless));
    EXPECT_TRUE(returns(1, "another name"));
    saved_->write_deferred(SavedAgents::kHerdMs);
    EXPECT_TRUE(returns(2));
    EXPECT_EQ(saved_->counts().deferred, 0U);
}

TEST_F(deferred_changes, do_not_exist_among_few_agents) {
    start(10);
    EXPECT_TRUE(returns(1));
}

TEST_F(deferred_changes, leave_a_turn_its_budget) {
    start(10);
    for (unsigned number = 0; number < 10; ++number) {
        EXPECT_TRUE(returns(number));
    }
    EXPECT_TRUE(saved_->turn(4));
    EXPECT_EQ(saved_->counts().pending, 6U);
}

}  // namespace
}  // namespace posthaste::controlplane
