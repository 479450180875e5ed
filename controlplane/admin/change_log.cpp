// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/admin/change_log.h"

namespace posthaste::controlplane {

namespace {

void add_values(const Parameter& parameter, const Arguments& arguments, std::string& text) {
    for (const std::string& value : arguments.texts(parameter.name)) {
        text += parameter.kind == ValueKind::key ? " (key)" : value.empty() ? "" : ' ' + value;
    }
}

}  // namespace

std::optional<std::string> change_line(const Command& command,
                                       const Arguments& arguments,
                                       const Reply& reply) {
    if (command.access != Access::change) {
        return std::nullopt;
    }
    std::string text = arguments.caller.name + ": " + std::string(command.path);
    for (const Parameter& parameter : command.parameters) {
        add_values(parameter, arguments, text);
    }
    for (const Parameter& option : command.options) {
        if (arguments.has(option.name)) {
            text += " --" + std::string(option.name);
            add_values(option, arguments, text);
        }
    }
    if (reply.ongoing == nullptr && !reply.outcome.has_value()) {
        text += ": refused: " + reply.outcome.error().message;
    }
    return text;
}

}  // namespace posthaste::controlplane
