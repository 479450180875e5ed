// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/interface_watch.h"

#include <libmnl/libmnl.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

namespace posthaste::dataplane {

namespace {

// Interval at which all watched interfaces are read even without a netlink notification, since the
// kernel drops notifications that come too fast.
constexpr int kLookMs = 1'000;

using Packed = std::atomic<std::uint64_t>;

constexpr unsigned kMtuBits = 30;

std::uint64_t pack(const InterfaceState& state) noexcept {
    constexpr std::uint32_t kMtuMost = (1U << kMtuBits) - 1;
    return std::uint64_t{state.life} << 32 | std::uint64_t{state.exists} << 31 |
           std::uint64_t{state.link} << kMtuBits | std::min(state.mtu, kMtuMost);
}

InterfaceState unpack(std::uint64_t packed) noexcept {
    return {.mtu = static_cast<std::uint32_t>(packed & ((1U << kMtuBits) - 1)),
            .life = static_cast<std::uint32_t>(packed >> 32),
            .exists = (packed >> 31 & 1) != 0,
            .link = (packed >> kMtuBits & 1) != 0};
}

// nullptr on failure.
mnl_socket* open_netlink(unsigned groups) noexcept {
    mnl_socket* const opened = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC);
    if (opened != nullptr && mnl_socket_bind(opened, groups, MNL_SOCKET_AUTOPID) != 0) {
        mnl_socket_close(opened);
        return nullptr;
    }
    return opened;
}

struct Found {
    int index = 0;  // 0: there is no interface of this name
    bool link = false;
    std::uint32_t mtu = 0;
};

Found read_link(const nlmsghdr* message) noexcept {
    const auto* const info = static_cast<const ifinfomsg*>(mnl_nlmsg_get_payload(message));
    Found found{.index = info->ifi_index, .link = (info->ifi_flags & IFF_RUNNING) != 0};
    const auto read_mtu = [](const nlattr* attribute, void* mtu) {
        if (mnl_attr_get_type(attribute) == IFLA_MTU) {
            *static_cast<std::uint32_t*>(mtu) = mnl_attr_get_u32(attribute);
        }
        return MNL_CB_OK;
    };
    mnl_attr_parse(message, sizeof *info, read_mtu, &found.mtu);
    return found;
}

// Queries one interface by name; nullopt if there is no usable response. Uses netlink, since an
// ioctl would make the kernel look for a module of that name whenever the interface is missing.
std::optional<Found> find_interface(const mnl_socket* kernel, const std::string& name) noexcept {
    static std::uint32_t serial = 0;  // guarded by Watcher::mutex_
    alignas(nlmsghdr) std::array<char, 32'768> buffer;
    nlmsghdr* const message = mnl_nlmsg_put_header(buffer.data());
    message->nlmsg_type = RTM_GETLINK;
    message->nlmsg_flags = NLM_F_REQUEST;
    message->nlmsg_seq = ++serial;
    mnl_nlmsg_put_extra_header(message, sizeof(ifinfomsg));
    mnl_attr_put_strz(message, IFLA_IFNAME, name.substr(0, IFNAMSIZ - 1).c_str());
    if (kernel == nullptr || mnl_socket_sendto(kernel, message, message->nlmsg_len) < 0) {
        return std::nullopt;
    }
    do {  // skips late responses to earlier calls
        const auto got = TEMP_FAILURE_RETRY(mnl_socket_recvfrom(kernel, message, buffer.size()));
        if (!mnl_nlmsg_ok(message, static_cast<int>(got))) {
            return std::nullopt;
        }
    } while (message->nlmsg_seq != serial);
    if (message->nlmsg_type == RTM_NEWLINK) {
        return read_link(message);
    }
    const auto* const error = static_cast<const nlmsgerr*>(mnl_nlmsg_get_payload(message));
    const bool is_missing = message->nlmsg_type == NLMSG_ERROR && error->error == -ENODEV;
    return is_missing ? std::optional(Found{}) : std::nullopt;
}

// Reads the watched interfaces, on a thread that runs until the process ends.
class Watcher {
  public:
    static Watcher& instance() {
        static auto* const only = new Watcher;  // never destroyed: its thread uses it
        return *only;
    }

    std::shared_ptr<Packed> add(const std::string& name) {
        const std::scoped_lock lock(mutex_);
        watched_.push_back({.name = name, .packed = std::make_shared<Packed>(0)});
        look(watched_.back());
        return watched_.back().packed;
    }

  private:
    struct Watched {
        std::string name;
        std::shared_ptr<Packed> packed;
        int index = 0;
    };

    Watcher() {
        std::thread([this] { run(); }).detach();
    }

    void look(Watched& watched) const noexcept {
        const auto found = find_interface(questions_, watched.name);
        if (!found) {
            return;
        }
        InterfaceState state = unpack(watched.packed->load(std::memory_order_relaxed));
        state.exists = found->index != 0;
        state.link = found->link;
        state.mtu = found->mtu;
        state.life += state.exists && found->index != watched.index ? 1 : 0;
        watched.index = found->index;
        watched.packed->store(pack(state), std::memory_order_release);
    }

    [[noreturn]] void run() {
        pthread_setname_np(pthread_self(), "interfaces");
        const int fd = reports_ == nullptr ? -1 : mnl_socket_get_fd(reports_);
        for (;;) {
            pollfd reports{.fd = fd, .events = POLLIN, .revents = 0};
            poll(&reports, 1, kLookMs);
            // The notifications only wake this thread. Discard them, since they may be out of date;
            // the interfaces are queried below.
            std::array<char, 1> ignored;
            while (recv(fd, ignored.data(), ignored.size(), MSG_DONTWAIT | MSG_TRUNC) > 0) {
            }
            const std::scoped_lock lock(mutex_);
            std::erase_if(watched_, [](const Watched& one) { return one.packed.use_count() == 1; });
            for (Watched& watched : watched_) {
                look(watched);
            }
        }
    }

    const mnl_socket* const reports_ = open_netlink(RTMGRP_LINK);
    const mnl_socket* const questions_ = open_netlink(0);
    std::mutex mutex_;
    std::vector<Watched> watched_;  // under mutex_
};

}  // namespace

InterfaceWatch::InterfaceWatch(const std::string& interface)
    : packed_(Watcher::instance().add(interface)) {}

InterfaceWatch::~InterfaceWatch() = default;

InterfaceWatch::InterfaceWatch(InterfaceWatch&& other) noexcept = default;

InterfaceWatch& InterfaceWatch::operator=(InterfaceWatch&& other) noexcept = default;

InterfaceState InterfaceWatch::state() const noexcept {
    return unpack(packed_->load(std::memory_order_acquire));
}

}  // namespace posthaste::dataplane
