// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/open_metrics.h"

#include <gtest/gtest.h>

#include "controlplane/router_catalog.h"

namespace posthaste::controlplane {

TEST(open_metrics, a_label_from_the_network_cannot_end_its_value_or_line) {
    constexpr Metric kTable[] = {
        {"x", MetricType::counter, {"/rows", "peer", "name"}, "n", "Help."}};
    Json snapshot;
    snapshot["rows"].push_back({{"name", "a\"} 1\nb\\\xff"}, {"n", 7}});
    EXPECT_EQ(to_open_metrics(kTable, snapshot), R"(# TYPE posthaste_x counter
# HELP posthaste_x Help.
posthaste_x_total{peer="a\"} 1?b\\?"} 7
# EOF
)");
}

TEST(open_metrics, a_missing_part_has_no_series) {
    EXPECT_EQ(to_open_metrics(catalog().metrics(), Json::object()), "# EOF\n");
}

}  // namespace posthaste::controlplane
