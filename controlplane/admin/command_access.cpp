// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/admin/command_access.h"

#include <algorithm>
#include <initializer_list>

namespace posthaste::controlplane {

namespace {

bool begins_with_any(const Command& command, std::initializer_list<std::string_view> beginnings) {
    const std::string path = std::string(command.path) + ' ';
    return std::ranges::any_of(beginnings, [&path](std::string_view first) {
        return path.starts_with(std::string(first) + ' ');
    });
}

}  // namespace

bool is_for_monitoring(const Command& command) {
    return begins_with_any(command,
                           {"agent owner",
                            "check",
                            "cluster check",
                            "events",
                            "help",
                            "lookup",
                            "show",
                            "tenant",
                            "top",
                            "tree"});
}

bool changes_nothing(const Command& command) {
    return is_for_monitoring(command) ||
           begins_with_any(command, {"cluster keys list", "policy test"});
}

}  // namespace posthaste::controlplane
