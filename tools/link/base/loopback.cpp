// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/base/loopback.h"

#include <netdb.h>
#include <netinet/in.h>
#include <strings.h>

#include <algorithm>
#include <memory>
#include <sstream>

#include "tools/client/c/frames/router_text.h"

namespace posthaste::link {

namespace {

// The host of HOST:PORT, [IPv6] or [IPv6]:PORT. Other text stays whole, as in the client library.
std::string host_of_router(const std::string& router) {
    if (router_endpoint_bytes(router.c_str()) != router.size()) {
        return router;
    }
    const std::string host = router.substr(0, router_host_bytes(router.c_str()));
    return host.starts_with('[') && host.ends_with(']') ? host.substr(1, host.size() - 2) : host;
}

bool is_loopback_host(const std::string& host) {
    // IPv4 addresses are returned IPv4-mapped. Even `localhost` is whatever /etc/hosts says.
    const int numeric = ::strcasecmp(host.c_str(), "localhost") == 0 ? 0 : AI_NUMERICHOST;
    const addrinfo hints{.ai_flags = numeric | AI_V4MAPPED | AI_ALL,
                         .ai_family = AF_INET6,
                         .ai_socktype = SOCK_DGRAM};
    addrinfo* first = nullptr;
    if (::getaddrinfo(host.c_str(), nullptr, &hints, &first) != 0) {
        return false;
    }
    const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> owner(first, ::freeaddrinfo);
    for (const addrinfo* at = first; at != nullptr; at = at->ai_next) {
        const in6_addr& address = reinterpret_cast<const sockaddr_in6*>(at->ai_addr)->sin6_addr;
        if (!IN6_IS_ADDR_LOOPBACK(&address) &&
            !(IN6_IS_ADDR_V4MAPPED(&address) && address.s6_addr[12] == IN_LOOPBACKNET)) {
            return false;
        }
    }
    return true;
}

}  // namespace

bool are_on_loopback(const std::vector<std::string>& router_lists) {
    for (std::string list : router_lists) {
        std::ranges::replace(list, ',', ' ');
        std::istringstream routers(list);
        for (std::string router; std::getline(routers, router, ' ');) {
            if (!router.empty() && !is_loopback_host(host_of_router(router))) {
                return false;
            }
        }
    }
    return true;
}

}  // namespace posthaste::link
