// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/ports/port_xstats.h"

#include <utility>

#include "dataplane/bonds/bond.h"

namespace posthaste::controlplane {

std::vector<dataplane::Xstats> poll_xstats(const PortSlot& slot) {
    if (!slot.applied.parent.empty()) {
        return {};
    }
    std::vector<dataplane::Xstats> devices(slot.bond != nullptr ? slot.bond->size() : 1);
    for (std::size_t i = 0; i < devices.size(); ++i) {
        devices[i] = slot.bond != nullptr ? slot.bond->xstats(i) : slot.device->xstats();
    }
    return devices;
}

Json xstats_rows(const PortSlot& slot, const std::vector<dataplane::Xstats>& cleared) {
    const std::vector<dataplane::Xstats> devices = poll_xstats(slot);
    Json rows = Json::array();
    for (std::size_t i = 0; i < devices.size(); ++i) {
        const Json member = slot.bond != nullptr ? Json((*slot.bond)[i].name) : Json(nullptr);
        for (const auto& [name, total] : devices[i]) {
            const std::uint64_t base =
                i < cleared.size() && cleared[i].contains(name) ? cleared[i].at(name) : 0;
            if (total > base) {
                rows.push_back({{"member", member}, {"xstat", name}, {"value", total - base}});
            }
        }
    }
    return rows;
}

void report_xstats(const PortSlot& slot, Json& snapshot) {
    const std::vector<dataplane::Xstats> devices = poll_xstats(slot);
    for (std::size_t i = 0; i < devices.size(); ++i) {
        Json row = {{"port", slot.applied.name}};
        if (slot.bond != nullptr) {
            row["member"] = (*slot.bond)[i].name;
        }
        row["xstats"] = devices[i];
        snapshot[slot.bond != nullptr ? "member_xstats" : "port_xstats"].push_back(std::move(row));
    }
}

}  // namespace posthaste::controlplane
