// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/neighbours/own_link.h"

#include <algorithm>

namespace posthaste::controlplane {

using routing::Family;
using routing::IpAddress;

bool OwnLink::is_served(const IpAddress& ip) const {
    const auto& address = served[ip.family == Family::ipv6 ? 1 : 0];
    return address && address->ip == ip;
}

bool OwnLink::is_own(const IpAddress& ip) const {
    return is_served(ip) || std::ranges::any_of(settings.addresses, [&ip](const auto& own) {
               return own.address == ip;
           });
}

bool OwnLink::can_send_to(const IpAddress& ip) const {
    return settings.is_socket ? ip.is_host_or_loopback() : ip.is_unicast_host() && !is_own(ip);
}

bool OwnLink::is_own_mac(const routing::Mac& mac) const {
    return mac == settings.mac || std::ranges::any_of(served, [&mac](const auto& address) {
               return address && address->mac == mac;
           });
}

LinkSide OwnLink::side_of(const IpAddress& own) const {
    if (is_served(own)) {
        return {served[own.family == Family::ipv6 ? 1 : 0]->mac, settings.vlan, true};
    }
    return {settings.mac, settings.vlan};
}

std::vector<FrameBytes> OwnLink::announcements() const {
    std::vector<FrameBytes> frames;
    for (const auto& address : served) {
        if (address) {
            frames.push_back(make_announcement(side_of(address->ip), address->ip));
        }
    }
    for (const routing::Prefix& own : settings.announced()) {
        if (!is_served(own.address) && !settings.is_service(own.address)) {
            frames.push_back(make_announcement(side_of(own.address), own.address));
        }
    }
    return frames;
}

}  // namespace posthaste::controlplane
