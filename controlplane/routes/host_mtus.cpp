// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/host_mtus.h"

#include <algorithm>

#include "dataplane/ports/learned_mtu.h"

namespace posthaste::controlplane {

std::optional<std::uint16_t> HostMtus::mtu_in(const TooBig& report, std::uint16_t port_mtu) {
    const routing::Family family = report.to.ip.family;
    std::uint32_t mtu = report.mtu;
    if (mtu == 0 && family == routing::Family::ipv4) {  // RFC 1191, section 5
        dataplane::LearnedMtu guess;
        guess.note_refused(report.packet_bytes, 0);
        mtu = guess.value(0);
    }
    if (mtu < (family == routing::Family::ipv4 ? 576U : 1'280U) || mtu >= report.packet_bytes ||
        report.packet_bytes > port_mtu) {
        return std::nullopt;
    }
    if (const auto& header = report.header) {
        const std::size_t bytes =
            routing::ip_udp_bytes(family) + header->header_bytes() + header->payload_length;
        if (header->magic != routing::kMagic || bytes != report.packet_bytes) {
            return std::nullopt;
        }
    }
    return static_cast<std::uint16_t>(mtu);
}

bool HostMtus::lower(const dataplane::HostMtu& host, std::uint64_t now_ms) {
    auto& hosts = ports_[host.port];
    const auto known = hosts.find(host.ip);
    if (known != hosts.end() && known->second.mtu <= host.mtu) {
        return false;
    }
    if (known == hosts.end() && hosts.size() >= kHostsMax) {
        hosts.erase(std::ranges::min_element(
            hosts, {}, [](const auto& entry) { return entry.second.until_ms; }));
    }
    hosts[host.ip] = {host.mtu, now_ms + kValidMs};
    return true;
}

bool HostMtus::expire(std::uint64_t now_ms) {
    std::size_t ended = 0;
    for (auto& [port, hosts] : ports_) {
        ended += std::erase_if(
            hosts, [now_ms](const auto& entry) { return entry.second.until_ms <= now_ms; });
    }
    return ended > 0;
}

std::vector<dataplane::HostMtu> HostMtus::list() const {
    std::vector<dataplane::HostMtu> all;
    for (const auto& [port, hosts] : ports_) {
        for (const auto& [ip, entry] : hosts) {
            all.push_back({port, ip, entry.mtu});
        }
    }
    return all;
}

}  // namespace posthaste::controlplane
