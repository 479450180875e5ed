// SPDX-License-Identifier: BSD-3-Clause
// Sessions that outlive a process without a store.
#include "controlplane/store/kept_sessions.h"

#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <vector>

#include "tests/support/hash_key.h"
#include "tests/support/scratch_directory.h"
#include "tests/unit/controlplane/store/stored_agents.h"

namespace posthaste::controlplane {
namespace {

constexpr routing::RibLimits kRoomForAll{.routes_max = 20'000};

class kept_sessions : public ::testing::Test {
  protected:
    void add(unsigned number, std::uint32_t lease_ms = 30'000) {
        StoredAgent agent = stored_agent(number);
        agent.lease_ms = lease_ms;
        EXPECT_EQ(restore(before_, agent, ports_, 0), Restored::added);
    }

    std::size_t take() {
        const auto taken = take_sessions(path_, after_, ports_, 5, [this] { ++batches_; });
        EXPECT_TRUE(taken.has_value()) << taken.error();
        return taken.value_or(0);
    }

    support::ScratchDirectory root_;
    std::string path_ = root_ / "box.agents";
    std::vector<SavedPort> ports_ = {{.name = "fabric", .edge = false}, {.name = "edge"}};
    routing::Rib before_{kRoomForAll, support::hash_key(1)};
    routing::Rib after_{kRoomForAll, support::hash_key(2)};
    unsigned batches_ = 0;
};

TEST_F(kept_sessions, are_taken_once_and_as_they_were) {
    constexpr unsigned kAgents = 5'000;  // more than a batch
    for (unsigned number = 0; number < kAgents; ++number) {
        add(number);
    }
    ASSERT_TRUE(keep_sessions(path_, before_, ports_));
    EXPECT_EQ(take(), kAgents);
    EXPECT_GT(batches_, 1U);
    const routing::AgentRecord* const agent = after_.find_agent(support::numbered_id(7));
    ASSERT_NE(agent, nullptr);
    EXPECT_EQ(stored_from(after_, *agent, ports_), stored_agent(7));
    EXPECT_FALSE(std::filesystem::exists(path_));
    EXPECT_EQ(take(), 0U);
}

TEST_F(kept_sessions, are_also_taken_from_a_file_in_the_format_of_a_store) {
    const std::vector<StoreChange> agents{stored_agent(1)};
    ASSERT_TRUE(StoreFile::open(path_).value()->write(agents));
    std::filesystem::last_write_time(path_, std::filesystem::file_time_type::clock::now());
    EXPECT_EQ(take(), 1U);
    const routing::AgentRecord* const agent = after_.find_agent(support::numbered_id(1));
    ASSERT_NE(agent, nullptr);
    EXPECT_EQ(stored_from(after_, *agent, ports_), stored_agent(1));
    EXPECT_FALSE(std::filesystem::exists(path_));
}

TEST_F(kept_sessions, are_taken_up_to_the_damaged_end_of_the_file) {
    constexpr unsigned kAgents = 10'000;  // half of the file has more than a block
    for (unsigned number = 0; number < kAgents; ++number) {
        add(number);
    }
    ASSERT_TRUE(keep_sessions(path_, before_, ports_));
    const auto written = std::filesystem::last_write_time(path_);
    std::filesystem::resize_file(path_, std::filesystem::file_size(path_) / 2);
    std::filesystem::last_write_time(path_, written);
    const auto taken = take_sessions(path_, after_, ports_, 5, [] {});
    ASSERT_FALSE(taken);
    EXPECT_EQ(taken.error(), path_ + ": the file is not complete");
    EXPECT_GT(after_.agents().size(), 0U);
    EXPECT_FALSE(std::filesystem::exists(path_));
}

TEST_F(kept_sessions, with_a_short_lease_are_left_out) {
    add(1, kLeaseKeptMinMs - 1);
    add(2, kLeaseKeptMinMs);
    ASSERT_TRUE(keep_sessions(path_, before_, ports_));
    EXPECT_EQ(take(), 1U);
    EXPECT_EQ(after_.find_agent(support::numbered_id(1)), nullptr);
}

TEST_F(kept_sessions, without_agents_show_that_there_were_none) {
    add(1);
    ASSERT_TRUE(keep_sessions(path_, before_, ports_));
    ASSERT_TRUE(before_.deregister_agent(support::numbered_id(1), nullptr));
    ASSERT_TRUE(keep_sessions(path_, before_, ports_));
    EXPECT_TRUE(has_kept_sessions(path_));
    EXPECT_EQ(take_sessions(path_, before_, ports_, 0, [] {}), 0U);
    EXPECT_FALSE(has_kept_sessions(path_));
}

TEST_F(kept_sessions, are_forgotten_after_a_while) {
    add(1);
    ASSERT_TRUE(keep_sessions(path_, before_, ports_));
    std::filesystem::last_write_time(path_,
                                     std::filesystem::file_time_type::clock::now() -
                                         std::chrono::milliseconds(kSessionsKeptMs + 1'000));
    EXPECT_EQ(take(), 0U);
    EXPECT_FALSE(std::filesystem::exists(path_));
}

}  // namespace
}  // namespace posthaste::controlplane
