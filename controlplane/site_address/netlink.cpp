// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/site_address/netlink.h"

#include <linux/netlink.h>
#include <sys/socket.h>
#include <sys/time.h>

#include <algorithm>
#include <cerrno>

namespace posthaste::controlplane {

namespace {

constexpr std::size_t netlink_aligned(std::size_t bytes) noexcept {
    return (bytes + 3) & ~std::size_t{3};
}

// What follows an element of this length.
NetlinkBody::Bytes after_element(NetlinkBody::Bytes bytes, std::size_t length) noexcept {
    return bytes.subspan(std::min(netlink_aligned(length), bytes.size()));
}

Descriptor open_rtnetlink() {
    Descriptor opened(socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE));
    if (opened.is_open()) {
        // The kernel then filters dumps, so a large routing table costs nothing.
        const int on = 1;
        const timeval longest{.tv_sec = 2, .tv_usec = 0};
        setsockopt(opened.get(), SOL_NETLINK, NETLINK_GET_STRICT_CHK, &on, sizeof on);
        setsockopt(opened.get(), SOL_SOCKET, SO_RCVTIMEO, &longest, sizeof longest);
    }
    return opened;
}

}  // namespace

void NetlinkBody::append(Bytes bytes) {
    const std::size_t at = bytes_.size();
    bytes_.resize(at + netlink_aligned(bytes.size()));
    std::ranges::copy(bytes, bytes_.data() + at);
}

NetlinkBody& NetlinkBody::add(std::uint16_t type, Bytes value) {
    const nlattr head{.nla_len = static_cast<std::uint16_t>(sizeof(nlattr) + value.size()),
                      .nla_type = type};
    append({reinterpret_cast<const std::uint8_t*>(&head), sizeof head});
    append(value);
    return *this;
}

NetlinkBody& NetlinkBody::add_u32(std::uint16_t type, std::uint32_t value) {
    return add(type, {reinterpret_cast<const std::uint8_t*>(&value), sizeof value});
}

NetlinkBody::Bytes netlink_attribute(NetlinkBody::Bytes body,
                                     std::size_t header_bytes,
                                     std::uint16_t type) noexcept {
    for (body = after_element(body, header_bytes);;) {
        const auto head = netlink_value<nlattr>(body);
        if (head.nla_len < sizeof head || head.nla_len > body.size()) {
            return {};
        }
        if (head.nla_type == type) {
            return body.first(head.nla_len).subspan(sizeof head);
        }
        body = after_element(body, head.nla_len);
    }
}

int Netlink::change(std::uint16_t type, std::uint16_t flags, const NetlinkBody& body) {
    return ask(type, flags | NLM_F_ACK, body, [](NetlinkBody::Bytes) {});
}

int Netlink::dump(std::uint16_t type, const NetlinkBody& filter, const Row& row) {
    return ask(type, NLM_F_DUMP, filter, row);
}

int Netlink::ask(std::uint16_t type, std::uint16_t flags, const NetlinkBody& body, const Row& row) {
    if (!socket_.is_open()) {
        socket_ = open_rtnetlink();
    }
    std::vector<std::uint8_t> message(sizeof(nlmsghdr) + body.bytes().size());
    const nlmsghdr head{.nlmsg_len = static_cast<std::uint32_t>(message.size()),
                        .nlmsg_type = type,
                        .nlmsg_flags = static_cast<std::uint16_t>(flags | NLM_F_REQUEST),
                        .nlmsg_seq = ++sequence_,
                        .nlmsg_pid = 0};
    std::memcpy(message.data(), &head, sizeof head);
    std::ranges::copy(body.bytes(), message.data() + sizeof head);
    if (!socket_.is_open() || send(socket_.get(), message.data(), message.size(), 0) < 0) {
        return errno;
    }
    return read_answer(row);
}

int Netlink::read_answer(const Row& row) const {
    std::vector<std::uint8_t> buffer(32'768);  // the longest datagram of a dump
    for (;;) {
        const ssize_t count = recv(socket_.get(), buffer.data(), buffer.size(), 0);
        if (count < 0 && errno != EINTR) {
            return errno;
        }
        NetlinkBody::Bytes rest(buffer.data(),
                                static_cast<std::size_t>(std::max<ssize_t>(count, 0)));
        while (!rest.empty()) {
            const auto head = netlink_value<nlmsghdr>(rest);
            if (head.nlmsg_len < sizeof head || head.nlmsg_len > rest.size()) {
                return EBADMSG;
            }
            const auto body = rest.first(head.nlmsg_len).subspan(sizeof head);
            rest = after_element(rest, head.nlmsg_len);
            if (head.nlmsg_seq != sequence_) {
                continue;  // a late answer to an earlier request
            }
            if (head.nlmsg_type == NLMSG_ERROR || head.nlmsg_type == NLMSG_DONE) {
                return -netlink_value<int>(body);
            }
            row(body);
        }
    }
}

}  // namespace posthaste::controlplane
