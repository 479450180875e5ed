// SPDX-License-Identifier: BSD-3-Clause
// Whom the gate treats like a program on its own host. Pure.
#pragma once

#include <expected>
#include <string>

#include "tools/gate/addresses.h"
#include "tools/gate/options.h"

namespace posthaste::gate {

// Whether the registers of the client with this upgrade request get the flag trusted_client.
// `peer` is the address of the TCP connection.
[[nodiscard]] bool is_trusted_client(const char* head,
                                     const IpAddress& peer,
                                     const Options& options);

// Whether this request to the HTTP port may read the path. The error is the text of the refusal.
[[nodiscard]] std::expected<void, std::string> check_http_access(const char* head,
                                                                 std::string_view path,
                                                                 const IpAddress& peer,
                                                                 const Options& options);

}  // namespace posthaste::gate
