// SPDX-License-Identifier: BSD-3-Clause
#include "tests/support/eal_fixture.h"

#include <gtest/gtest.h>
#include <rte_eal.h>
#include <rte_errno.h>
#include <unistd.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "tests/support/eal_lcores.h"

namespace posthaste::support {

namespace {

std::vector<std::string>& extra_arguments() {
    static std::vector<std::string> arguments;
    return arguments;
}

bool& stays() {
    static bool value = false;
    return value;
}

bool overridden(std::string_view prefix) {
    const auto& extra = extra_arguments();
    return std::any_of(extra.begin(), extra.end(), [prefix](const std::string& argument) {
        return argument.starts_with(prefix);
    });
}

class EalEnvironment : public testing::Environment {
  public:
    void SetUp() override {
        arguments_ = {"posthaste-test",
                      "--no-huge",
                      "--no-shconf",
                      "--no-telemetry",
                      "--no-pci",
                      "--log-level=error",
                      "--file-prefix=posthaste-test-" + std::to_string(getpid())};
        if (!overridden("--lcores=")) {
            arguments_.push_back(lcores_argument(1));
        }
        // DPDK 25.11 takes -m only once, and only with its value as a separate word.
        std::string megabytes = "64";
        for (const std::string& argument : extra_arguments()) {
            if (argument.starts_with("-m")) {
                megabytes = argument.substr(2);
            } else {
                arguments_.push_back(argument);
            }
        }
        arguments_.insert(arguments_.end(), {"-m", megabytes});
        // EAL keeps and permutes the pointers, so they live as long as this.
        for (std::string& argument : arguments_) {
            pointers_.push_back(argument.data());
        }
        pointers_.push_back(nullptr);
        const int used = rte_eal_init(static_cast<int>(arguments_.size()), pointers_.data());
        ASSERT_GE(used, 0) << rte_strerror(rte_errno);
        started_ = true;
    }

    void TearDown() override {
        if (started_ && !stays()) {
            rte_eal_cleanup();
        }
    }

  private:
    std::vector<std::string> arguments_;
    std::vector<char*> pointers_;
    bool started_ = false;
};

// gtest owns and deletes the environment.
[[maybe_unused]] const testing::Environment* const kEnvironment =
    testing::AddGlobalTestEnvironment(new EalEnvironment);

}  // namespace

bool eal_without_cleanup() {
    stays() = true;
    return true;
}

bool eal_argument(std::string argument) {
    // Several files of a program may ask for the same, and EAL refuses a repeated option.
    if (std::ranges::count(extra_arguments(), argument) == 0) {
        extra_arguments().push_back(std::move(argument));
    }
    return true;
}

}  // namespace posthaste::support
