// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/kernel/file.h"

#include <algorithm>
#include <cstring>

namespace posthaste::sim {

msghdr message_of(iovec& part, void* address) {
    msghdr message{};
    message.msg_name = address;
    message.msg_iov = &part;
    message.msg_iovlen = 1;
    return message;
}

ssize_t gather(const msghdr& message, Bytes& to) {
    const ssize_t before = std::ssize(to);
    for (const iovec& part : std::span(message.msg_iov, message.msg_iovlen)) {
        const auto* const first = static_cast<const std::uint8_t*>(part.iov_base);
        to.insert(to.end(), first, first + part.iov_len);
    }
    return std::ssize(to) - before;
}

ssize_t scatter(ByteView data, const msghdr& message) {
    const ssize_t whole = std::ssize(data);
    for (const iovec& part : std::span(message.msg_iov, message.msg_iovlen)) {
        const std::size_t bytes = std::min(part.iov_len, data.size());
        std::copy_n(data.data(), bytes, static_cast<std::uint8_t*>(part.iov_base));
        data = data.subspan(bytes);
    }
    return whole - std::ssize(data);
}

File::~File() {
    while (!watchers_.empty()) {
        watchers_.back()->forget(*this);
    }
}

void File::note_change() {
    ++changes_;
    waiters.wake_all();
    std::ranges::for_each(watchers_, &File::note_change);
}

Epoll::~Epoll() {
    while (!interests_.empty()) {
        forget(*interests_.back().file);
    }
}

void Epoll::watch(File& file, const epoll_event& wanted) {
    forget(file);
    interests_.push_back({&file, wanted});
    file.watchers_.push_back(this);
    note_change();
}

void Epoll::forget(File& file) {
    std::erase(file.watchers_, this);
    std::erase_if(interests_, [&file](const Interest& each) { return each.file == &file; });
}

std::uint32_t Epoll::Interest::events() const {
    const bool is_old = (wanted.events & EPOLLET) != 0 && reported == file->changes_;
    return is_old ? 0 : file->events() & (wanted.events | EPOLLERR | EPOLLHUP);
}

std::uint32_t Epoll::events() {
    if (idle_at_ != changes_ && std::ranges::any_of(interests_, &Interest::events)) {
        return EPOLLIN;
    }
    idle_at_ = changes_;
    return 0;
}

int Epoll::take(std::span<epoll_event> room) {
    if (events() == 0) {
        return 0;
    }
    std::size_t count = 0;
    for (Interest& each : interests_) {
        if (const std::uint32_t ready = each.events(); ready != 0 && count < room.size()) {
            room[count++] = {ready, each.wanted.data};
            each.reported = each.file->changes_;
        }
    }
    return static_cast<int>(count);
}

void EventCounter::add(std::uint64_t count) {
    count_ += count;
    note_change();
}

ssize_t EventCounter::receive(msghdr& message, int /*flags*/) {
    const std::uint64_t count = std::exchange(count_, 0);
    return count == 0
               ? -EAGAIN
               : scatter({reinterpret_cast<const std::uint8_t*>(&count), sizeof count}, message);
}

ssize_t EventCounter::send(const msghdr& message) {
    std::uint64_t count = 0;
    std::memcpy(&count, message.msg_iov->iov_base, sizeof count);
    add(count);
    return sizeof count;
}

int Socket::option(int level, int name) const {
    const auto found = options.find({level, name});
    return found == options.end() ? 0 : found->second;
}

}  // namespace posthaste::sim
