// SPDX-License-Identifier: BSD-3-Clause
// The C library's functions for sockets and for waiting, in their simulated forms. No simulated
// process can open a real socket.
#include <linux/sock_diag.h>
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <cstdarg>
#include <cstring>

#include "tests/sim/simulator/calls/descriptors.h"
#include "tests/sim/simulator/kernel/real_call.h"
#include "tests/sim/simulator/kernel/unix_socket.h"
#include "tests/sim/simulator/network/host.h"

using namespace posthaste::sim;

namespace {

// Returns the first result of `count_ready` that is not 0, or 0 at the timeout.
template <typename Count>
int wait_for_events(int timeout_ms, Time least, const Count& count_ready) {
    Thread& thread = *Thread::running;
    thread.note_poll();
    if (timeout_ms == 0) {
        return count_ready();
    }
    const Time until = timeout_ms < 0
                           ? kNever
                           : now() + std::max(least, static_cast<Time>(timeout_ms) * kMillisecond);
    for (thread.is_interrupted = false;; thread.wait(until)) {
        if (const int count = count_ready(); count > 0 || now() >= until || thread.is_interrupted) {
            return count;
        }
    }
}

template <typename Value>
int give(const Value& value, void* to, socklen_t* bytes) {
    if (to != nullptr) {
        std::memcpy(to, &value, *bytes = std::min<socklen_t>(*bytes, sizeof value));
    }
    return 0;
}

int give_name(std::pair<Ip, std::uint16_t> name, sockaddr* to, socklen_t* bytes) {
    return give(Endpoint{name.first, name.second}.to_kernel(), to, bytes);
}

int add_socket(std::unique_ptr<Socket> socket, int flags) {
    socket->blocks = (flags & SOCK_NONBLOCK) == 0;
    return Process::running().add(std::move(socket));
}

// Passes messages until one fails.
template <typename Pass>
int pass_each(std::span<mmsghdr> messages, const Pass& pass) {
    int count = 0;
    for (mmsghdr& message : messages) {
        const ssize_t bytes = pass(message.msg_hdr);
        if (bytes < 0) {
            break;
        }
        message.msg_len = static_cast<unsigned>(bytes);
        ++count;
    }
    return count > 0 ? count : -1;
}

}  // namespace

extern "C" {

// --- waiting; EAL's interrupt thread has a real epoll ---

int epoll_create1(int flags) noexcept {
    return Thread::running == nullptr ? real_call(SYS_epoll_create1, flags)
                                      : Process::running().add(std::make_unique<Epoll>());
}

int epoll_ctl(int epoll, int operation, int fd, epoll_event* event) noexcept {
    if (!is_simulated(epoll)) {
        return real_call(SYS_epoll_ctl, epoll, operation, fd, event);
    }
    if (operation == EPOLL_CTL_DEL) {
        file_of<Epoll>(epoll).forget(file_of(fd));
    } else {
        file_of<Epoll>(epoll).watch(file_of(fd), *event);
    }
    return 0;
}

int epoll_wait(int fd, epoll_event* events, int room, int timeout_ms) {
    if (!is_simulated(fd)) {
        return real_call(SYS_epoll_wait, fd, events, room, timeout_ms);
    }
    Epoll& epoll = file_of<Epoll>(fd);
    return wait_for_events(timeout_ms, Thread::running->least_timeout, [&] {
        if (timeout_ms != 0) {
            epoll.waiters.join();
        }
        return epoll.take({events, static_cast<std::size_t>(room)});
    });
}

int poll(pollfd* watched, nfds_t count, int timeout_ms) {
    asm("" : "+r"(watched));  // glibc 2.36 wrongly declares that poll() does not read the array
    return wait_for_events(timeout_ms, 0, [all = std::span(watched, count)] {
        return static_cast<int>(std::ranges::count_if(all, [](pollfd& each) {
            if (each.fd == STDERR_FILENO) {
                each.revents = POLLOUT;
                return true;
            }
            File& file = file_of(each.fd);
            file.waiters.join();
            each.revents = static_cast<short>(
                file.events() & static_cast<unsigned>(each.events | POLLERR | POLLHUP));
            return each.revents != 0;
        }));
    });
}

int eventfd(unsigned count, int flags) noexcept {
    return Thread::running == nullptr ? real_call(SYS_eventfd2, count, flags)
                                      : Process::running().add(std::make_unique<EventCounter>());
}

int eventfd_read(int fd, eventfd_t* count) {
    return read(fd, count, sizeof *count) < 0 ? -1 : 0;
}

int eventfd_write(int fd, eventfd_t count) {
    return write(fd, &count, sizeof count) < 0 ? -1 : 0;
}

// ph_sockets has one, but never sets it.
int timerfd_create(clockid_t clock, int flags) noexcept {
    return Thread::running == nullptr ? real_call(SYS_timerfd_create, clock, flags)
                                      : Process::running().add(std::make_unique<File>());
}

// --- sockets ---

int socket(int family, int type, int /*protocol*/) noexcept {
    const bool is_stream = (type & ~(SOCK_NONBLOCK | SOCK_CLOEXEC)) == SOCK_STREAM;
    if (Thread::running == nullptr || (family != AF_UNIX && family != AF_INET)) {
        return with_errno(-EAFNOSUPPORT);
    }
    Host& host = Process::running().host();
    return add_socket(family == AF_UNIX ? std::make_unique<UnixSocket>(is_stream)
                      : is_stream       ? host.tcp.open()
                                        : host.udp.open(),
                      type);
}

int bind(int fd, const sockaddr* address, socklen_t /*bytes*/) noexcept {
    return with_errno(file_of<Socket>(fd).bind(*address));
}

int connect(int fd, const sockaddr* address, socklen_t /*bytes*/) {
    return with_errno(file_of<Socket>(fd).connect(*address));
}

int listen(int fd, int /*backlog*/) noexcept {
    file_of<Socket>(fd).listens = true;
    return 0;
}

int accept4(int fd, sockaddr* peer, socklen_t* bytes, int flags) {
    auto& callers = file_of<Socket>(fd).callers;
    if (callers.empty()) {
        return with_errno(-EAGAIN);
    }
    std::unique_ptr<Socket> first = std::move(callers.front());
    callers.erase(callers.begin());
    give_name(first->peer_name(), peer, bytes);
    return add_socket(std::move(first), flags);
}

int getsockname(int fd, sockaddr* own, socklen_t* bytes) noexcept {
    return give_name(file_of<Socket>(fd).own_name(), own, bytes);
}

// A TCP socket has no events during its handshake.
int getpeername(int fd, sockaddr* peer, socklen_t* bytes) noexcept {
    Socket& socket = file_of<Socket>(fd);
    return socket.events() == 0 ? with_errno(-ENOTCONN)
                                : give_name(socket.peer_name(), peer, bytes);
}

int getsockopt(int fd, int level, int name, void* value, socklen_t* bytes) noexcept {
    if (!is_simulated(fd)) {
        return with_errno(-ENOTSOCK);
    }
    Socket& socket = file_of<Socket>(fd);
    if (level == IPPROTO_TCP && name == TCP_INFO) {
        tcp_info info{};
        info.tcpi_retransmits = socket.timeouts;
        return give(info, value, bytes);
    }
    std::array<std::uint32_t, SK_MEMINFO_VARS> memory{};
    switch (name) {
        case SO_ERROR:
            return give(std::exchange(socket.error, 0), value, bytes);
        case SO_RCVBUF:
            return give(Socket::kBufferBytes, value, bytes);
        case SO_PEERCRED:
            return give(ucred{}, value, bytes);
        case SO_MEMINFO:
            memory[SK_MEMINFO_RMEM_ALLOC] = socket.unread_bytes;
            memory[SK_MEMINFO_RCVBUF] = Socket::kBufferBytes;
            memory[SK_MEMINFO_DROPS] = socket.drops;
            return give(memory, value, bytes);
        default:
            return with_errno(-ENOPROTOOPT);
    }
}

int ioctl(int fd, unsigned long request, ...) noexcept {
    va_list arguments;
    va_start(arguments, request);
    void* const value = va_arg(arguments, void*);
    va_end(arguments);
    if (!is_simulated(fd) || request != SIOCGSTAMP) {
        return real_call(SYS_ioctl, fd, request, value);
    }
    *static_cast<timeval*>(value) =
        wall_time_of(file_of<Socket>(fd).last_came_at + Process::running().host().wall_error);
    return 0;
}

ssize_t recvmsg(int fd, msghdr* message, int flags) {
    File& file = file_of(fd);
    const bool waits = file.blocks && (flags & MSG_DONTWAIT) == 0;
    for (;; Thread::running->wait(kNever)) {
        const ssize_t result = file.receive(*message, flags);
        if (waits || Thread::running->polls) {
            file.waiters.join();
        }
        if (result != -EAGAIN || !waits) {
            return with_errno<ssize_t>(result);
        }
    }
}

ssize_t sendmsg(int fd, const msghdr* message, int /*flags*/) {
    return with_errno<ssize_t>(file_of(fd).send(*message));
}

int recvmmsg(int fd, mmsghdr* messages, unsigned count, int flags, timespec* /*timeout*/) {
    return pass_each({messages, count}, [=](msghdr& each) { return recvmsg(fd, &each, flags); });
}

int sendmmsg(int fd, mmsghdr* messages, unsigned count, int flags) {
    return pass_each({messages, count}, [=](msghdr& each) { return sendmsg(fd, &each, flags); });
}

ssize_t recv(int fd, void* data, std::size_t bytes, int flags) {
    iovec part{data, bytes};
    msghdr message = message_of(part);
    return recvmsg(fd, &message, flags);
}

ssize_t send(int fd, const void* data, std::size_t bytes, int flags) {
    iovec part{const_cast<void*>(data), bytes};
    const msghdr message = message_of(part);
    return sendmsg(fd, &message, flags);
}

}  // extern "C"
