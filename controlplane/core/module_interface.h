// SPDX-License-Identifier: BSD-3-Clause
// ModuleInterface: what a class of modules offers to operators. It is static, because
// --print-commands and --print-metrics run without a router.
//
// The comment above a command's function lists the keys of its answer. They are a contract: all of
// them are always present, and null where there is no value. Counters are totals since the start
// unless the text says otherwise. Units are in the names (_ms, _bytes, _percent). A key without a
// unit is a count, a name or a flag. The form of the arguments has been checked. Each call must
// return well under a millisecond and never wait.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/command/command_tree.h"
#include "controlplane/core/health_findings.h"
#include "controlplane/core/metric.h"
#include "controlplane/core/module.h"

namespace posthaste::controlplane {

struct ModuleInterface {
    Commands commands{};
    std::span<const MetricGroup> metrics{};
    HealthCheck health = nullptr;
    std::span<const FindingKind> findings{};  // all that `health` can find
    std::string_view when_absent{};  // the refusal of its commands on a router without the module
};

// For Command::run: calls a lambda without captures. It takes the module and the arguments, and
// returns an Outcome or a Reply.
template <typename Owner, typename Lambda>
constexpr Command::Run call(Lambda /*lambda*/) {
    return [](Module& module, const Arguments& arguments) {
        return Reply{Lambda{}(static_cast<Owner&>(module), arguments)};
    };
}

template <typename Owner, typename Result>
Owner& owner_of(Result (Owner::* /*function*/)(), Module& module) {
    return static_cast<Owner&>(module);
}

// The same for a member function without arguments.
template <auto function>
constexpr Command::Run call() {
    return [](Module& module, const Arguments&) {
        return Reply{(owner_of(function, module).*function)()};
    };
}

// {NAME: count}, for a metric with a label.
[[nodiscard]] inline Json counts_by_name(std::span<const std::string_view> names,
                                         std::span<const std::uint64_t> counts) {
    Json object = Json::object();
    for (std::size_t i = 0; i < names.size(); ++i) {
        if (names[i] != "none") {
            object[std::string(names[i])] = counts[i];
        }
    }
    return object;
}

}  // namespace posthaste::controlplane
