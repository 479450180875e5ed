// SPDX-License-Identifier: BSD-3-Clause
// Helpers for error messages, used by the source files of Port.
#pragma once

#include <cstring>
#include <string>

namespace posthaste::dataplane {

// "1 queue", "2 queues".
inline std::string count_of(unsigned count, const char* what) {
    return std::to_string(count) + ' ' + what + (count == 1 ? "" : "s");
}

// DPDK returns error numbers as positive or negative values. Some drivers return codes of their
// NIC instead, such as the bit with which the host of a virtual function refuses a request.
inline std::string why(int error) {
    const unsigned number =
        error < 0 ? 0U - static_cast<unsigned>(error) : static_cast<unsigned>(error);
    const char* const text = ::strerrordesc_np(static_cast<int>(number));
    return text != nullptr ? text
                           : "the NIC, or the host of a virtual function, has refused the request "
                             "(driver code " +
                                 std::to_string(error) + ")";
}

}  // namespace posthaste::dataplane
