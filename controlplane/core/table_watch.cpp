// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/core/table_watch.h"

#include <string>

#include "controlplane/process/log.h"

namespace posthaste::controlplane {

void watch_table(TableAlarm& alarm, const WatchedTable& table) {
    const auto change = alarm.observe(table.used, table.capacity);
    if (!change) {
        return;
    }
    const std::string name = "the " + std::string(table.name);
    const std::string figures = std::to_string(table.used) + " of " +
                                std::to_string(table.capacity) + " (" + table.kind.key + "); ";
    const std::string cause_and_cure = std::string(table.kind.when_full) + "; " + table.advice;
    switch (*change) {
        case TableAlarm::Change::filling:
            log_warning(name + " is " + std::to_string(TableAlarm::kFillingPercent) +
                        " % full: " + figures + "when it is full, " + cause_and_cure);
            break;
        case TableAlarm::Change::full:
            log_warning(name + " is full: " + figures + cause_and_cure);
            break;
        case TableAlarm::Change::has_room:
            log_notice(name + " is no longer full: " + std::to_string(table.used) + " of " +
                       std::to_string(table.capacity));
            break;
    }
}

}  // namespace posthaste::controlplane
