// SPDX-License-Identifier: BSD-3-Clause
// Logs when a table fills up or has room again, with what an operator can do.
#pragma once

#include <cstdint>

#include "controlplane/memory/table_alarm.h"

namespace posthaste::controlplane {

struct WatchedTable {
    const char* name = "";
    std::uint64_t used = 0;
    std::uint64_t capacity = 0;
    const char* key = "";
    const char* when_full = "";  // what happens then
    const char* advice = "";
};

// Call it every cycle.
void watch_table(TableAlarm& alarm, const WatchedTable& table);

}  // namespace posthaste::controlplane
