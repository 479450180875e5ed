// SPDX-License-Identifier: BSD-3-Clause
// Netlink: requests to the kernel by rtnetlink(7), with libmnl. A call may wait for a lock of the
// kernel, so the control thread makes none.
#pragma once

#include <libmnl/libmnl.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <functional>
#include <memory>
#include <span>

namespace posthaste::controlplane {

using NetlinkBytes = std::span<const std::uint8_t>;

// A fixed header, then a few short attributes.
class NetlinkRequest {
  public:
    template <typename Header>
    NetlinkRequest(std::uint16_t type, std::uint16_t flags, const Header& header) {
        nlmsghdr* const message = mnl_nlmsg_put_header(buffer_.data());
        message->nlmsg_type = type;
        message->nlmsg_flags = flags | NLM_F_REQUEST;
        std::memcpy(mnl_nlmsg_put_extra_header(message, sizeof header), &header, sizeof header);
    }

    NetlinkRequest& add(std::uint16_t type, NetlinkBytes value);
    NetlinkRequest& add_u32(std::uint16_t type, std::uint32_t value);

    [[nodiscard]] nlmsghdr* message() noexcept {
        return reinterpret_cast<nlmsghdr*>(buffer_.data());
    }

  private:
    alignas(nlmsghdr) std::array<std::uint8_t, 256> buffer_{};
};

// The value at the start of `bytes`; zero if they are too few.
template <typename Value>
[[nodiscard]] Value netlink_value(NetlinkBytes bytes) noexcept {
    Value value{};
    if (bytes.size() >= sizeof value) {
        std::memcpy(&value, bytes.data(), sizeof value);
    }
    return value;
}

// The value of an attribute that follows a fixed header; empty if there is none.
[[nodiscard]] NetlinkBytes netlink_attribute(NetlinkBytes body,
                                             std::size_t header_bytes,
                                             std::uint16_t type) noexcept;

class Netlink {
  public:
    // Gets a message without its nlmsghdr.
    using Row = std::function<void(NetlinkBytes body)>;

    // Both return 0, or an errno.
    [[nodiscard]] int change(NetlinkRequest request);
    [[nodiscard]] int ask(NetlinkRequest request, Row row);

  private:
    // Opened by the first request, and again after an error, so that no late answer is read.
    std::unique_ptr<mnl_socket, int (*)(mnl_socket*)> socket_{nullptr, mnl_socket_close};
};

}  // namespace posthaste::controlplane
