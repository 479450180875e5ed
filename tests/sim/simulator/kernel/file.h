// SPDX-License-Identifier: BSD-3-Clause
// File: what a simulated descriptor stands for. No call waits. An error is returned as minus its
// errno value.
#pragma once

#include <sys/epoll.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <vector>

#include "tests/sim/simulator/kernel/thread.h"

namespace posthaste::sim {

using Bytes = std::vector<std::uint8_t>;
using ByteView = std::span<const std::uint8_t>;

[[nodiscard]] msghdr message_of(iovec& part, void* address = nullptr);
// Appends the data of a message. Returns their length.
ssize_t gather(const msghdr& message, Bytes& to);
// Copies as much as fits into a message. Returns that length.
ssize_t scatter(ByteView data, const msghdr& message);

class Epoll;

class File {
  public:
    File() = default;
    File(const File&) = delete;
    File& operator=(const File&) = delete;
    virtual ~File();

    // EPOLLIN and the like, which are also the bits of poll().
    [[nodiscard]] virtual std::uint32_t events() { return 0; }

    virtual ssize_t receive(msghdr& /*message*/, int /*flags*/) { return -EINVAL; }

    virtual ssize_t send(const msghdr& /*message*/) { return -EINVAL; }

    // events() may have more bits now.
    void note_change();

    Waiters waiters;
    bool blocks = false;

  private:
    friend class Epoll;

    std::vector<Epoll*> watchers_;
    std::uint64_t changes_ = 1;
};

class Epoll final : public File {
  public:
    ~Epoll() override;

    void watch(File& file, const epoll_event& wanted);
    void forget(File& file);
    [[nodiscard]] int take(std::span<epoll_event> room);
    [[nodiscard]] std::uint32_t events() override;

  private:
    struct Interest {
        File* file;
        epoll_event wanted;
        std::uint64_t reported = 0;  // File::changes_ then, for EPOLLET

        [[nodiscard]] std::uint32_t events() const;
    };

    std::vector<Interest> interests_;
    std::uint64_t idle_at_ = 0;  // changes_ when nothing was ready
};

// An eventfd.
class EventCounter : public File {
  public:
    void add(std::uint64_t count);

    [[nodiscard]] std::uint32_t events() override {
        return count_ > 0 ? std::uint32_t{EPOLLIN} : 0;
    }

    ssize_t receive(msghdr& message, int flags) override;
    ssize_t send(const msghdr& message) override;

  private:
    std::uint64_t count_ = 0;
};

class Socket : public File {
  public:
    // What Linux grants by default to a program that asks for more.
    static constexpr std::uint32_t kBufferBytes = 2 * 212'992;

    virtual int bind(const sockaddr& address) = 0;
    virtual int connect(const sockaddr& address) = 0;

    // Of IPv4, in host order; 0: it has none.
    [[nodiscard]] virtual std::pair<std::uint32_t, std::uint16_t> own_name() const { return {}; }

    [[nodiscard]] virtual std::pair<std::uint32_t, std::uint16_t> peer_name() const { return {}; }

    // 0 if it was not set.
    [[nodiscard]] int option(int level, int name) const;

    std::map<std::pair<int, int>, int> options;    // by level and name
    std::vector<std::unique_ptr<Socket>> callers;  // that wait for accept()
    bool listens = false;
    int error = 0;  // SO_ERROR
    std::uint32_t unread_bytes = 0;
    std::uint32_t drops = 0;
    std::uint8_t timeouts = 0;  // of TCP, since the last ACK
    Time last_came_at = 0;      // of the datagram that was read last
};

}  // namespace posthaste::sim
