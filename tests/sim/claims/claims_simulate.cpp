// SPDX-License-Identifier: BSD-3-Clause
// Runs random schedules of a cluster's route plane, each from its seed.
//
//   claims_simulate [--schedules N] [--first SEED]
//
// A failure prints its seed: --first SEED --schedules 1 is the same schedule again.
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string>

#include "tests/sim/claims/claims_judge.h"

namespace {

struct Arguments {
    std::uint64_t schedules = 2'000;
    std::uint64_t first = 1;
};

bool parse(int argc, char** argv, Arguments& arguments) {
    for (int i = 1; i < argc; ++i) {
        const std::string word = argv[i];
        const bool more = i + 1 < argc;
        if (word == "--schedules" && more) {
            arguments.schedules = std::strtoull(argv[++i], nullptr, 10);
        } else if (word == "--first" && more) {
            arguments.first = std::strtoull(argv[++i], nullptr, 10);
        } else {
            return false;
        }
    }
    return true;
}

}  // namespace

int main(int argc, char** argv) {
    Arguments arguments;
    if (!parse(argc, argv, arguments)) {
        std::fprintf(stderr, "usage: %s [--schedules N] [--first SEED]\n", argv[0]);
        return 2;
    }
    std::uint64_t failures = 0;
    for (std::uint64_t i = 0; i < arguments.schedules; ++i) {
        const std::uint64_t seed = arguments.first + i;
        const auto wrong = posthaste::sim::run_schedule(seed);
        if (wrong) {
            ++failures;
            std::printf("seed %llu: %s\n", static_cast<unsigned long long>(seed), wrong->c_str());
        }
    }
    std::printf("%llu schedules, %llu failed\n",
                static_cast<unsigned long long>(arguments.schedules),
                static_cast<unsigned long long>(failures));
    return failures > 0 ? 1 : 0;
}
