// SPDX-License-Identifier: BSD-3-Clause
// The name by which operators know a module: "shared_address" for SharedAddressModule.
#pragma once

#include <cxxabi.h>

#include <cctype>
#include <cstdlib>
#include <memory>
#include <string>
#include <string_view>
#include <typeinfo>

namespace posthaste::controlplane {

[[nodiscard]] inline std::string name_of_class(const std::type_info& type) {
    const std::unique_ptr<char, void (*)(void*)> whole(
        abi::__cxa_demangle(type.name(), nullptr, nullptr, nullptr), std::free);
    std::string_view last = whole == nullptr ? type.name() : whole.get();
    last.remove_prefix(last.rfind(':') + 1);
    std::string name;
    for (const char letter : last.substr(0, last.rfind("Module"))) {
        name += std::isupper(letter) != 0 && !name.empty() ? "_" : "";
        name += static_cast<char>(std::tolower(letter));
    }
    return name;
}

template <typename Kind>
[[nodiscard]] std::string_view module_name() {
    static const std::string name = name_of_class(typeid(Kind));
    return name;
}

}  // namespace posthaste::controlplane
