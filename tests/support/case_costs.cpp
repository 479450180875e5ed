// SPDX-License-Identifier: BSD-3-Clause
// Adds the source file and the CPU time of each case to GoogleTest's XML report, for tools/test.
#include <gtest/gtest.h>

#include <ctime>
#include <string>

namespace {

class RecordCosts : public testing::EmptyTestEventListener {
    void OnTestStart(const testing::TestInfo& /*test*/) override { start_ = std::clock(); }

    void OnTestEnd(const testing::TestInfo& test) override {
        const double seconds = static_cast<double>(std::clock() - start_) / CLOCKS_PER_SEC;
        testing::Test::RecordProperty("source", test.file());
        testing::Test::RecordProperty("cpu_seconds", std::to_string(seconds));
    }

    std::clock_t start_ = 0;
};

[[maybe_unused]] const bool kRecordsCosts = [] {
    testing::UnitTest::GetInstance()->listeners().Append(new RecordCosts);
    return true;
}();

}  // namespace
