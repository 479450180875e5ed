// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/ports/rate_history.h"

#include <gtest/gtest.h>

namespace posthaste::controlplane {

TEST(rate_history, has_half_an_hour_without_gaps_in_few_rows) {
    RateHistory history;
    EXPECT_EQ(history.rows(0), Json::array());
    for (std::uint64_t second = 0; second <= 7'200; ++second) {
        PortTotals port{.received = 50 * second, .transmitted = 20 * second};
        port.drops[1] = port.drops[2] = second;
        history.add({second * 1'000, {port, port}});
    }
    const Json rows = history.rows(7'200'000);
    EXPECT_LE(rows.size(), 290U);
    std::uint64_t ago_ms = RateHistory::kKeptMs;
    for (const Json& row : rows) {
        ago_ms -= row["interval_ms"].get<std::uint64_t>();
        EXPECT_EQ(row["ago_ms"], ago_ms);
        EXPECT_EQ(row["received_per_second"], 100);
        EXPECT_EQ(row["transmitted_per_second"], 40);
        EXPECT_EQ(row["dropped_per_second"], 4);
    }
    EXPECT_EQ(ago_ms, 0U);
    EXPECT_EQ(rows.back()["interval_ms"], 1'000);
}

}  // namespace posthaste::controlplane
