// SPDX-License-Identifier: BSD-3-Clause
// forward-worker: runs the scenarios of `posthaste-bench forward` in slices for that program, so
// that two builds of the router can be compared. rival_builds.py links it with the libraries of
// the reference commit.
//
// Its argument has the options as JSON. It speaks slice_protocol.h, with three more commands:
//   load KEY         chooses the scenario, and prints kRingAnswer with the size of its ring
//   trial NIC_TRIAL  runs it on the modelled NIC, and prints kTrialAnswer with the NicResult
//   close            checks that no frame was lost
#include <iostream>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <utility>

#include "tools/benchmark/common/eal.h"
#include "tools/benchmark/forward/forward_json.h"
#include "tools/benchmark/forward/forward_plan.h"
#include "tools/benchmark/forward/slice_protocol.h"

namespace posthaste::tools {
namespace {

template <typename Result>
auto value_or_throw(Result result) {
    if (!result.has_value()) {
        throw std::runtime_error(result.error());
    }
    if constexpr (!std::is_void_v<typename Result::value_type>) {
        return *std::move(result);
    }
}

std::size_t load_scenario(Rig& rig, const std::string& key) {
    const std::size_t index = rig.index_of(key);
    if (index == rig.scenarios().size()) {
        throw std::runtime_error("this build has no scenario " + key);
    }
    value_or_throw(rig.load(rig.scenarios()[index].on_modelled_nic ? rig.nic_scenarios()
                                                                   : std::vector{index}));
    return index;
}

void serve_slices(ForwardOptions options) {
    options.workers = 1;
    const ForwardPlan plan = value_or_throw(plan_forward(options));
    value_or_throw(start_eal(options.core, options.hugepages, plan.rig.eal_bytes()));
    const std::unique_ptr<Rig> rig = value_or_throw(Rig::open(plan.rig));
    std::optional<std::size_t> loaded;
    std::string command;
    std::string argument;
    while (std::cout << kSlicePrompt << std::flush && std::cin >> command) {
        if (command == "load" && std::cin >> argument) {
            loaded = load_scenario(*rig, argument);
            std::cout << kRingAnswer << ' ' << rig->scenarios()[*loaded].rx_ring << '\n';
        } else if (NicTrial trial; command == "trial" && loaded && std::cin >> trial) {
            const NicResult result = rig->trial(*loaded, trial);
            std::cout << kTrialAnswer << ' ' << result << '\n';
        } else if (command == "run" && loaded && std::cin >> argument) {
            const double ns = rig->slice(*loaded, std::stod(argument));
            std::cout << kSliceAnswer << ' ' << ns << '\n';
        } else if (command == "close") {
            value_or_throw(rig->close());
            std::cout << kSlicePrompt << std::flush;
            return;
        } else {
            throw std::runtime_error("unexpected command: " + command);
        }
    }
}

}  // namespace
}  // namespace posthaste::tools

int main(int argc, char** argv) {
    using namespace posthaste::tools;
    if (argc != 2 || argv[1][0] != '{') {
        std::cerr << "Usage: posthaste-bench forward --reference-worker " << argv[0] << '\n';
        return 2;
    }
    try {
        serve_slices(options_from(nlohmann::ordered_json::parse(argv[1])));
    } catch (const std::exception& error) {
        std::cerr << error.what() << '\n';
        return 1;
    }
    return 0;
}
