// SPDX-License-Identifier: BSD-3-Clause
// A copy has the agents of the moment at which it began, whatever is written meanwhile.
#include "controlplane/store/store_copy.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "tests/support/scratch_directory.h"
#include "tests/unit/controlplane/store/stored_agents.h"

namespace posthaste::controlplane {
namespace {

class store_copy : public testing::Test {
  protected:
    static constexpr unsigned kAgents = 4'000;  // more than the parts that are read ahead

    // Writes all agents with a long name of this letter.
    std::vector<StoredAgent> write_all(char letter) {
        std::vector<StoredAgent> agents;
        for (unsigned number = 1; number <= kAgents; ++number) {
            agents.push_back(stored_agent(number));
            agents.back().name.assign(255, letter);
            agents.back().owner.bytes[0] = 1;
            agents.back().secret = UINT64_MAX - number;
        }
        const std::vector<StoreChange> changes(agents.begin(), agents.end());
        EXPECT_TRUE(file_->write(changes).has_value());
        std::ranges::sort(agents, {}, &StoredAgent::agent);
        return agents;
    }

    [[nodiscard]] std::uintmax_t wal_bytes() const {
        return std::filesystem::file_size(folder_ / "store.db-wal");
    }

    support::ScratchDirectory folder_;
    std::unique_ptr<StoreFile> file_ = std::move(*StoreFile::open(folder_ / "store.db"));
    StoreCopy copy_{[] {}};
};

constexpr std::uintmax_t kUsualWalBytes = 25U << 20;  // a checkpoint comes before

TEST_F(store_copy, has_none_of_the_changes_that_are_written_meanwhile) {
    const std::vector<StoredAgent> before = write_all('a');
    ASSERT_TRUE(copy_.advance(*file_));
    EXPECT_FALSE(copy_.has_work());
    for (char letter = 'b'; letter <= 'z' && wal_bytes() < kUsualWalBytes; ++letter) {
        write_all(letter);
    }
    std::string bytes;
    for (bool more = true; bytes.size() < copy_.size(); bytes += copy_.take()) {
        more = more && copy_.advance(*file_);
        ASSERT_EQ(copy_.error(), "");
    }
    std::ofstream(folder_ / "copy.db", std::ios::binary) << bytes;
    EXPECT_TRUE(agents_in(folder_ / "copy.db") == before);
}

TEST_F(store_copy, one_that_is_given_up_lets_checkpoints_go_on) {
    write_all('a');
    ASSERT_TRUE(copy_.advance(*file_));
    copy_.end();
    ASSERT_TRUE(copy_.has_work());
    EXPECT_FALSE(copy_.advance(*file_));
    for (char letter = 'b'; letter <= 'k'; ++letter) {  // more than 45 MB
        write_all(letter);
    }
    EXPECT_LT(wal_bytes(), kUsualWalBytes);
}

}  // namespace
}  // namespace posthaste::controlplane
