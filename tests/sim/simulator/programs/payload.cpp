// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/programs/payload.h"

#include <algorithm>
#include <cstdlib>

namespace posthaste::sim {

std::string_view kind_of(std::string_view label) {
    label.remove_prefix(label.find(':') + 1);
    return label.substr(0, label.find(':'));
}

std::string payload_of(const std::string& label) {
    constexpr std::string_view kForbidden = "password=x";
    static std::string filling;
    const std::size_t bytes = std::max(std::strtoul(&label[label.rfind(':') + 1], nullptr, 10),
                                       label.size() + 1 + kForbidden.size());
    while (filling.size() < bytes) {
        filling += static_cast<char>('a' + (filling.size() + filling.size() / 251) % 26);
    }
    std::string data = filling.substr(0, bytes);
    *std::ranges::copy(label, data.begin()).out = ' ';
    if (kind_of(label).starts_with("forbidden")) {
        std::ranges::copy_backward(kForbidden, data.end());
    }
    return data;
}

std::string_view echo_header_of(const ph_message& message) {
    const char* const value = ph_header_value(&message, kEchoHeader);
    return value == nullptr ? "" : value;
}

}  // namespace posthaste::sim
