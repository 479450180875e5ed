// SPDX-License-Identifier: BSD-3-Clause
// The subjects of the JetStream work queue that servers.py creates for slow workers. A stored
// message loses its reply subject, so the caller's inbox is a part of its own subject.
#pragma once

#include <string_view>

namespace message_load::jetstream {

constexpr std::string_view kRequestPrefix = "jobs.";  // the caller's inbox follows
constexpr const char* kPullSubject = "$JS.API.CONSUMER.MSG.NEXT.jobs.workers";
constexpr const char* kPullOne = "1";

}  // namespace message_load::jetstream
