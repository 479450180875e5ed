// SPDX-License-Identifier: BSD-3-Clause
// The rows of the rate limits, in [port] and [tenant].
#include "controlplane/config/config_field.h"

namespace posthaste::controlplane {

namespace {

constexpr std::int64_t kLimitedMessagesMax = 1'000'000'000;
constexpr std::int64_t kLimitedBytesMax = 100'000'000'000;

constexpr KeyRow kRateLimitKeys[] = {
    field<&PortConfig::agent_messages_per_second>(
        {.name = "agent_messages_per_second",
         .min = 0,
         .max = kLimitedMessagesMax,
         .reloadable = true,
         .compared = Compared::yes,
         .help = "Message rate limit per agent on this edge port. Excess messages are rejected as "
                 "rate-limited. 0: no limit."}),
    field<&PortConfig::agent_bytes_per_second>(
        {.name = "agent_bytes_per_second",
         .min = 0,
         .max = kLimitedBytesMax,
         .unit = "bytes",
         .reloadable = true,
         .compared = Compared::yes,
         .help = "Bandwidth limit per agent on this edge port, including Posthaste headers. 0: no "
                 "limit."}),
    field<&PortConfig::enforce>(
        {.name = "enforce",
         .reloadable = true,
         .compared = Compared::yes,
         .weakest_first = "no, yes",
         .help = "Enforce this port's rate limits. no: only count violations."}),

    field<&TenantConfig::agent_messages_per_second>(
        {.name = "agent_messages_per_second",
         .min = 0,
         .max = kLimitedMessagesMax,
         .reloadable = true,
         .help = "Message rate limit per agent of this tenant. The port's limit also applies. 0: "
                 "no limit."}),
    field<&TenantConfig::agent_bytes_per_second>(
        {.name = "agent_bytes_per_second",
         .min = 0,
         .max = kLimitedBytesMax,
         .unit = "bytes",
         .reloadable = true,
         .help = "Bandwidth limit per agent of this tenant, including Posthaste headers. 0: no "
                 "limit."}),
    field<&TenantConfig::messages_per_second>(
        {.name = "messages_per_second",
         .min = 0,
         .max = kLimitedMessagesMax,
         .reloadable = true,
         .help =
             "Aggregate message rate limit for the tenant's agents on this router. 0: no limit."}),
    field<&TenantConfig::bytes_per_second>(
        {.name = "bytes_per_second",
         .min = 0,
         .max = kLimitedBytesMax,
         .unit = "bytes",
         .reloadable = true,
         .help = "Aggregate bandwidth limit for the tenant's agents on this router, including "
                 "Posthaste headers. 0: no limit."}),
};

}  // namespace

std::span<const KeyRow> config_keys_of_rate_limits() {
    return kRateLimitKeys;
}

}  // namespace posthaste::controlplane
