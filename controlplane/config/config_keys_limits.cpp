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
         .help = "Messages that each agent of this edge port may send. More are refused as "
                 "rate-limited. 0: no limit."}),
    field<&PortConfig::agent_bytes_per_second>(
        {.name = "agent_bytes_per_second",
         .min = 0,
         .max = kLimitedBytesMax,
         .unit = "bytes",
         .reloadable = true,
         .help = "Bytes that each agent of this edge port may send, with the Posthaste headers. 0: "
                 "no limit."}),
    field<&PortConfig::enforce>(
        {.name = "enforce",
         .reloadable = true,
         .help = "no: messages that the rate limits of this port would refuse are only counted."}),

    field<&TenantConfig::agent_messages_per_second>(
        {.name = "agent_messages_per_second",
         .min = 0,
         .max = kLimitedMessagesMax,
         .reloadable = true,
         .help = "Messages that each of its agents may send. The limit of the agent's port holds, "
                 "too. 0: no limit."}),
    field<&TenantConfig::agent_bytes_per_second>(
        {.name = "agent_bytes_per_second",
         .min = 0,
         .max = kLimitedBytesMax,
         .unit = "bytes",
         .reloadable = true,
         .help = "Bytes that each of its agents may send, with the Posthaste headers. 0: no "
                 "limit."}),
    field<&TenantConfig::messages_per_second>(
        {.name = "messages_per_second",
         .min = 0,
         .max = kLimitedMessagesMax,
         .reloadable = true,
         .help = "Messages that its agents at this router may send together. 0: no limit."}),
    field<&TenantConfig::bytes_per_second>(
        {.name = "bytes_per_second",
         .min = 0,
         .max = kLimitedBytesMax,
         .unit = "bytes",
         .reloadable = true,
         .help = "Bytes that its agents at this router may send together, with the Posthaste "
                 "headers. 0: no limit."}),
};

}  // namespace

std::span<const KeyRow> config_keys_of_rate_limits() {
    return kRateLimitKeys;
}

}  // namespace posthaste::controlplane
