// SPDX-License-Identifier: BSD-3-Clause
// Netlink: requests to the kernel by rtnetlink(7). A call may wait for a lock of the kernel, so the
// control thread makes none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <functional>
#include <span>
#include <vector>

#include "controlplane/files/descriptor.h"

namespace posthaste::controlplane {

// A message without its nlmsghdr: a fixed header, then attributes.
class NetlinkBody {
  public:
    using Bytes = std::span<const std::uint8_t>;

    NetlinkBody() = default;

    template <typename Header>
    explicit NetlinkBody(const Header& header) {
        append({reinterpret_cast<const std::uint8_t*>(&header), sizeof header});
    }

    NetlinkBody& add(std::uint16_t type, Bytes value);
    NetlinkBody& add_u32(std::uint16_t type, std::uint32_t value);

    [[nodiscard]] Bytes bytes() const noexcept { return bytes_; }

  private:
    void append(Bytes bytes);

    std::vector<std::uint8_t> bytes_;
};

// The value at the start of `bytes`; zero if they are too few.
template <typename Value>
[[nodiscard]] Value netlink_value(NetlinkBody::Bytes bytes) noexcept {
    Value value{};
    if (bytes.size() >= sizeof value) {
        std::memcpy(&value, bytes.data(), sizeof value);
    }
    return value;
}

// The value of an attribute that follows a fixed header; empty if there is none.
[[nodiscard]] NetlinkBody::Bytes netlink_attribute(NetlinkBody::Bytes body,
                                                   std::size_t header_bytes,
                                                   std::uint16_t type) noexcept;

class Netlink {
  public:
    using Row = std::function<void(NetlinkBody::Bytes body)>;

    // Both return 0, or an errno.
    [[nodiscard]] int change(std::uint16_t type, std::uint16_t flags, const NetlinkBody& body);
    [[nodiscard]] int dump(std::uint16_t type, const NetlinkBody& filter, const Row& row);

  private:
    [[nodiscard]] int ask(std::uint16_t type,
                          std::uint16_t flags,
                          const NetlinkBody& body,
                          const Row& row);
    [[nodiscard]] int read_answer(const Row& row) const;

    Descriptor socket_;  // opened by the first request
    std::uint32_t sequence_ = 0;
};

}  // namespace posthaste::controlplane
