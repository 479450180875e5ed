// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/command/sliced_reply.h"

#include <gtest/gtest.h>

#include <set>
#include <unordered_map>

#include "controlplane/command/table_page.h"

namespace posthaste::controlplane {
namespace {

class sliced_reply : public testing::Test {
  protected:
    // A page with the numbers from `least` on.
    Reply begin(const Page& page, unsigned least = 0) {
        return page_in_slices(page, "numbers", [this, least](const Page& part) {
            ++slices_;
            return page_of(table_, part, "numbers", [least](unsigned number, Json& rows) {
                if (number >= least) {
                    rows.push_back(number);
                }
            });
        });
    }

    static Outcome finish(Reply reply) {
        while (reply.ongoing != nullptr) {
            EXPECT_TRUE(reply.ongoing->has_work());
            if (auto answer = reply.ongoing->next()) {
                return answer->outcome;
            }
        }
        return reply.outcome;
    }

    void fill(unsigned count) {
        for (unsigned number = 0; number < count; ++number) {
            table_.emplace(number * number, number);  // some share a bucket
        }
    }

    std::unordered_map<unsigned, unsigned> table_;
    unsigned slices_ = 0;
};

TEST_F(sliced_reply, of_a_small_table_is_there_at_once) {
    fill(10);
    const Reply reply = begin({.after = ""});
    ASSERT_EQ(reply.ongoing, nullptr);
    EXPECT_EQ(reply.outcome->at("numbers").size(), 10U);
    EXPECT_TRUE(reply.outcome->at("next").is_null());
}

TEST_F(sliced_reply, pages_are_full_and_have_each_row_once) {
    fill(5'000);
    std::multiset<unsigned> seen;
    for (Page page{.limit = 777, .after = ""};;) {
        const Json found = *finish(begin(page));
        EXPECT_LE(found["numbers"].size(), page.limit);
        EXPECT_EQ(found["total"], table_.size());
        for (const Json& number : found["numbers"]) {
            seen.insert(number.get<unsigned>());
        }
        if (found["next"].is_null()) {
            break;
        }
        EXPECT_GT(found["numbers"].size(), 700U);
        page.after = found["next"].get<std::string>();
    }
    EXPECT_EQ(seen.size(), table_.size());
    EXPECT_EQ(std::set(seen.begin(), seen.end()).size(), table_.size());
    EXPECT_GE(slices_, table_.size() / kRowsPerSlice);
}

TEST_F(sliced_reply, a_rare_row_is_found_by_one_request_in_many_slices) {
    fill(20'000);
    const Json found = *finish(begin({.after = ""}, 19'999));
    EXPECT_EQ(found["numbers"], Json::array({19'999}));
    EXPECT_TRUE(found["next"].is_null());
    EXPECT_GE(slices_, table_.bucket_count() / kBucketsPerSlice);
}

TEST_F(sliced_reply, a_table_that_grows_meanwhile_ends_the_page_and_fails_the_next) {
    fill(1'000);
    Reply reply = begin({.limit = 1'000, .after = ""});
    table_.rehash(4 * table_.bucket_count());
    const Json found = *finish(std::move(reply));
    EXPECT_FALSE(found["numbers"].empty());
    const Outcome next = finish(begin({.after = found["next"].get<std::string>()}));
    ASSERT_FALSE(next.has_value());
    EXPECT_EQ(next.error().code, code::stale_cursor);
}

}  // namespace
}  // namespace posthaste::controlplane
