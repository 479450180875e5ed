// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/site_address/netlink.h"

#include <sys/socket.h>
#include <sys/time.h>

#include <cerrno>
#include <vector>

#include "routing/base/check.h"

namespace posthaste::controlplane {

namespace {

mnl_socket* open_rtnetlink() {
    mnl_socket* const opened = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC);
    if (opened != nullptr) {
        // The kernel then filters dumps, so a large routing table costs nothing.
        int on = 1;
        const timeval longest{.tv_sec = 2, .tv_usec = 0};
        mnl_socket_setsockopt(opened, NETLINK_GET_STRICT_CHK, &on, sizeof on);
        setsockopt(mnl_socket_get_fd(opened), SOL_SOCKET, SO_RCVTIMEO, &longest, sizeof longest);
    }
    return opened;
}

int pass_netlink_row(const nlmsghdr* message, void* row) {
    const auto* const body = static_cast<const std::uint8_t*>(mnl_nlmsg_get_payload(message));
    (*static_cast<Netlink::Row*>(row))({body, mnl_nlmsg_get_payload_len(message)});
    return MNL_CB_OK;
}

}  // namespace

NetlinkRequest& NetlinkRequest::add(std::uint16_t type, NetlinkBytes value) {
    const bool fits =
        mnl_attr_put_check(message(), buffer_.size(), type, value.size(), value.data());
    CHECK(fits);
    return *this;
}

NetlinkRequest& NetlinkRequest::add_u32(std::uint16_t type, std::uint32_t value) {
    return add(type, {reinterpret_cast<const std::uint8_t*>(&value), sizeof value});
}

NetlinkBytes netlink_attribute(NetlinkBytes body,
                               std::size_t header_bytes,
                               std::uint16_t type) noexcept {
    struct Wanted {
        std::uint16_t type;
        NetlinkBytes value;
    } wanted{type, {}};

    const auto take = [](const nlattr* attribute, void* data) {
        auto& search = *static_cast<Wanted*>(data);
        if (mnl_attr_get_type(attribute) == search.type) {
            search.value = {static_cast<const std::uint8_t*>(mnl_attr_get_payload(attribute)),
                            mnl_attr_get_payload_len(attribute)};
        }
        return MNL_CB_OK;
    };
    if (const std::size_t at = MNL_ALIGN(header_bytes); at < body.size()) {
        mnl_attr_parse_payload(&body[at], body.size() - at, take, &wanted);
    }
    return wanted.value;
}

int Netlink::change(NetlinkRequest request) {
    request.message()->nlmsg_flags |= NLM_F_ACK;
    return ask(request, [](NetlinkBytes) {});
}

int Netlink::ask(NetlinkRequest request, Row row) {
    if (socket_ == nullptr) {
        socket_.reset(open_rtnetlink());
    }
    const nlmsghdr* const message = request.message();
    int status =
        socket_ != nullptr && mnl_socket_sendto(socket_.get(), message, message->nlmsg_len) > 0
            ? MNL_CB_OK
            : MNL_CB_ERROR;
    std::vector<std::uint8_t> buffer(32'768);  // the longest datagram of a dump
    while (status == MNL_CB_OK) {
        const ssize_t count = mnl_socket_recvfrom(socket_.get(), buffer.data(), buffer.size());
        if (count >= 0) {
            status = mnl_cb_run(
                buffer.data(), static_cast<std::size_t>(count), 0, 0, pass_netlink_row, &row);
        } else if (errno != EINTR) {
            status = MNL_CB_ERROR;
        }
    }
    const int error = status == MNL_CB_ERROR ? errno : 0;
    if (error != 0) {
        socket_.reset();
    }
    return error;
}

}  // namespace posthaste::controlplane
