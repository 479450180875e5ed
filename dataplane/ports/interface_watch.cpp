// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/interface_watch.h"

#include <linux/if_link.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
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

int open_netlink(std::uint32_t groups) noexcept {
    const int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    sockaddr_nl address{};
    address.nl_family = AF_NETLINK;
    address.nl_groups = groups;
    if (fd >= 0 && bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
        close(fd);
        return -1;
    }
    return fd;
}

const void* data_of(const nlmsghdr& head) noexcept {
    return reinterpret_cast<const char*>(&head) + NLMSG_HDRLEN;
}

struct Found {
    int index = 0;  // 0: there is no interface of this name
    bool link = false;
    std::uint32_t mtu = 0;
};

Found read_link(const nlmsghdr& head) noexcept {
    const auto* const info = static_cast<const ifinfomsg*>(data_of(head));
    Found found{.index = info->ifi_index, .link = (info->ifi_flags & IFF_RUNNING) != 0};
    auto left = static_cast<int>(IFLA_PAYLOAD(&head));
    for (const rtattr* at = IFLA_RTA(info); RTA_OK(at, left); at = RTA_NEXT(at, left)) {
        if (at->rta_type == IFLA_MTU && RTA_PAYLOAD(at) >= sizeof found.mtu) {
            std::memcpy(&found.mtu, RTA_DATA(at), sizeof found.mtu);
        }
    }
    return found;
}

// Queries one interface by name; nullopt if there is no usable response. Uses netlink, since an
// ioctl would make the kernel look for a module of that name whenever the interface is missing.
std::optional<Found> find_interface(int fd, const std::string& name) noexcept {
    struct Request {
        nlmsghdr head;
        ifinfomsg info;
        rtattr attribute;
        std::array<char, IFNAMSIZ> name;
    };

    static std::uint32_t serial = 0;  // guarded by Watcher::mutex_
    Request request{};
    request.head.nlmsg_len = sizeof request;
    request.head.nlmsg_type = RTM_GETLINK;
    request.head.nlmsg_flags = NLM_F_REQUEST;
    request.head.nlmsg_seq = ++serial;
    request.attribute.rta_type = IFLA_IFNAME;
    request.attribute.rta_len = RTA_LENGTH(IFNAMSIZ);
    name.copy(request.name.data(), request.name.size() - 1);
    if (send(fd, &request, sizeof request, 0) != static_cast<ssize_t>(sizeof request)) {
        return std::nullopt;
    }
    alignas(nlmsghdr) std::array<char, 32'768> answer;
    for (;;) {
        const ssize_t got = recv(fd, answer.data(), answer.size(), 0);
        if (got < 0 && errno == EINTR) {
            continue;
        }
        const auto* const head = reinterpret_cast<const nlmsghdr*>(answer.data());
        if (got < 0 || !NLMSG_OK(head, static_cast<std::size_t>(got))) {
            return std::nullopt;
        }
        if (head->nlmsg_seq != serial) {
            continue;  // a late response to an earlier call
        }
        if (head->nlmsg_type == RTM_NEWLINK) {
            return read_link(*head);
        }
        const auto* const error = static_cast<const nlmsgerr*>(data_of(*head));
        return head->nlmsg_type == NLMSG_ERROR && error->error == -ENODEV ? std::optional(Found{})
                                                                          : std::nullopt;
    }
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
        for (;;) {
            pollfd reports{.fd = reports_, .events = POLLIN, .revents = 0};
            poll(&reports, 1, kLookMs);
            // The notifications only wake this thread. Discard them, since they may be out of date;
            // the interfaces are queried below.
            std::array<char, 1> ignored;
            while (recv(reports_, ignored.data(), ignored.size(), MSG_DONTWAIT | MSG_TRUNC) > 0) {
            }
            const std::scoped_lock lock(mutex_);
            std::erase_if(watched_, [](const Watched& one) { return one.packed.use_count() == 1; });
            for (Watched& watched : watched_) {
                look(watched);
            }
        }
    }

    const int reports_ = open_netlink(RTMGRP_LINK);
    const int questions_ = open_netlink(0);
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
