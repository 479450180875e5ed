// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/doctor/kernel_addresses.h"

#include <arpa/inet.h>
#include <libmnl/libmnl.h>
#include <linux/rtnetlink.h>

#include <array>
#include <cstring>
#include <format>
#include <memory>

namespace posthaste::tools::doctor {
namespace {

using AddressAttributes = std::array<const nlattr*, IFA_FLAGS + 1>;  // by type; nullptr if absent

int note_address_attribute(const nlattr* attribute, void* attributes) {
    if (const std::uint16_t type = mnl_attr_get_type(attribute); type <= IFA_FLAGS) {
        (*static_cast<AddressAttributes*>(attributes))[type] = attribute;
    }
    return MNL_CB_OK;
}

int add_kernel_address(const nlmsghdr* message, void* addresses) {
    const auto* const head = static_cast<const ifaddrmsg*>(mnl_nlmsg_get_payload(message));
    AddressAttributes parts{};
    mnl_attr_parse(message, sizeof *head, note_address_attribute, &parts);
    // On a point-to-point link, IFA_ADDRESS is the peer's address, and IFA_LOCAL is ours.
    const nlattr* const own = parts[IFA_LOCAL] != nullptr ? parts[IFA_LOCAL] : parts[IFA_ADDRESS];
    std::vector<std::uint32_t> words(head->ifa_family == AF_INET ? 1 : 4);
    if (own == nullptr || mnl_attr_get_payload_len(own) != words.size() * sizeof words[0]) {
        return MNL_CB_OK;
    }
    std::memcpy(words.data(), mnl_attr_get_payload(own), mnl_attr_get_payload_len(own));
    std::array<char, INET6_ADDRSTRLEN> text{};
    inet_ntop(head->ifa_family, words.data(), text.data(), text.size());
    KernelAddress& address = static_cast<std::vector<KernelAddress>*>(addresses)->emplace_back(
        head->ifa_index,
        words,
        std::format("{}/{}", text.data(), head->ifa_prefixlen),
        head->ifa_scope == RT_SCOPE_LINK);
    const std::uint32_t flags =
        parts[IFA_FLAGS] != nullptr ? mnl_attr_get_u32(parts[IFA_FLAGS]) : head->ifa_flags;
    // Not every network manager marks such addresses. They also differ from static ones by having
    // a lifetime, and from those of DHCPv6 by their prefix length.
    constexpr unsigned kSlaacPrefixLength = 64;
    address.is_advertised =
        head->ifa_family == AF_INET6 &&
        ((flags & (IFA_F_MANAGETEMPADDR | IFA_F_TEMPORARY)) != 0 ||
         ((flags & IFA_F_PERMANENT) == 0 && head->ifa_prefixlen == kSlaacPrefixLength));
    return MNL_CB_OK;
}

}  // namespace

std::vector<KernelAddress> read_kernel_addresses() {
    const std::unique_ptr<mnl_socket, int (*)(mnl_socket*)> kernel(
        mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC), mnl_socket_close);
    alignas(nlmsghdr) std::array<char, 32'768> buffer;
    nlmsghdr* const request = mnl_nlmsg_put_header(buffer.data());
    request->nlmsg_type = RTM_GETADDR;
    request->nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
    mnl_nlmsg_put_extra_header(request, sizeof(ifaddrmsg));
    std::vector<KernelAddress> addresses;
    bool has_more = kernel && mnl_socket_sendto(kernel.get(), request, request->nlmsg_len) > 0;
    while (has_more) {
        const ssize_t got = mnl_socket_recvfrom(kernel.get(), buffer.data(), buffer.size());
        has_more = got > 0 && mnl_cb_run(buffer.data(),
                                         static_cast<std::size_t>(got),
                                         0,
                                         0,
                                         add_kernel_address,
                                         &addresses) == MNL_CB_OK;
    }
    return addresses;
}

}  // namespace posthaste::tools::doctor
