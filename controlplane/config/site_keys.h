// SPDX-License-Identifier: BSD-3-Clause
// Reads and checks the keys of [port] that give several routers one address: shared_address,
// service addresses and kernel_interface.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "controlplane/config/config_findings.h"
#include "controlplane/config/config_table.h"

namespace posthaste::controlplane {

// KeyRow::read and KeyRow::write of shared_address.
[[nodiscard]] std::string read_shared_addresses(const KeyRow& key,
                                                std::string_view text,
                                                Target target);
[[nodiscard]] std::string write_shared_addresses(Source source);

// `index`: of a port whose single keys are valid.
void check_site_keys(const Config& config, std::size_t index, Findings& findings);

}  // namespace posthaste::controlplane
