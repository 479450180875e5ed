// SPDX-License-Identifier: BSD-3-Clause
// Facts for the report that the kernel tells: about the machine, and about a device before DPDK
// opens it. They have no name or address of the machine. A fact that is unknown is left out.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include "controlplane/command/protocol.h"
#include "controlplane/selftest/result.h"

namespace posthaste::controlplane::selftest {

// `root` has sys/, proc/ and etc/.
[[nodiscard]] Json machine_facts(const std::filesystem::path& root);
[[nodiscard]] Json card_facts(const std::filesystem::path& root, const std::string& device);

// Whether the card of these facts has all its PCIe lanes at their speed. nullopt: it is not known.
[[nodiscard]] std::optional<CheckResult> check_slot(const Json& card);

// The pid of another process that has the device open for DPDK. Some devices can be opened twice,
// and the second process would then reset them or take their frames.
[[nodiscard]] std::optional<std::string> other_user(const std::filesystem::path& root,
                                                    const std::string& device);

}  // namespace posthaste::controlplane::selftest
