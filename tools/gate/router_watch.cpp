// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/router_watch.h"

#include <sys/random.h>

#include <thread>

#include "routing/frame/message.h"
#include "tools/daemon/log.h"

namespace posthaste::gate {

namespace {

using namespace std::chrono_literals;

constexpr link::Duration kAskEvery = 1s;
constexpr link::Duration kAskSilentEvery = 500ms;
constexpr link::Duration kSilentAfter = 2500ms;
constexpr link::Duration kLookupPause = 2s;

// No answer is longer than its request.
struct Hello {
    routing::WireHeader header{};
    std::array<std::uint8_t, 80> room{};
};

Hello make_hello() {
    Hello hello;
    hello.header.magic = routing::kMagic;
    hello.header.version_length = routing::kVersion << 4 | routing::kHeaderBytesMin / 16;
    hello.header.type = static_cast<std::uint8_t>(routing::Type::hello);
    hello.header.priority = 5 << 4;
    hello.header.hop_limit = routing::kHopLimitDefault;
    hello.header.payload_length = sizeof hello.room;
    hello.header.destination = routing::kRouterId;
    if (::getrandom(&hello.header.source, sizeof hello.header.source, 0) < 0) {
        link::complain("getrandom() failed; health checks of the router have no random source id");
    }
    return hello;
}

}  // namespace

RouterWatch::RouterWatch(link::HostAndPort name, link::Callback moved)
    : name_(std::move(name)),
      moved_(std::move(moved)),
      readable_([this] { read_answer(); }),
      timer_([this] { ask(); }) {
    take(name_.resolve());
    looked_up_at_ = heard_at_ = link::Clock::now();
    timer_.in(0s);
}

void RouterWatch::take(Addresses found) {
    if (!found) {
        link::complain("cannot find the router " + name_.host + ": " + found.error());
        return;
    }
    candidates_ = std::move(*found);
    address_ = address_.value_or(candidates_.front());
}

// A name server may take many seconds, so a thread waits for it.
void RouterWatch::look_up() {
    if (lookup_.valid() && lookup_.wait_for(0s) == std::future_status::ready) {
        take(lookup_.get());
        looked_up_at_ = link::Clock::now();
    } else if (!lookup_.valid() && link::Clock::now() > looked_up_at_ + kLookupPause) {
        std::packaged_task<Addresses()> task([name = name_] { return name.resolve(); });
        lookup_ = task.get_future();
        try {
            std::thread(std::move(task)).detach();
        } catch (const std::system_error&) {
            lookup_ = {};
        }
    }
}

void RouterWatch::ask() {
    static const Hello kHello = make_hello();
    if (link::Clock::now() > heard_at_ + kSilentAfter) {
        answers_ = false;
        if (!std::exchange(has_told_of_silence_, true)) {
            link::say("the router at " + name_.to_text() +
                      " does not answer; start it, or correct --router");
        }
    }
    if (!answers_) {
        look_up();
    }
    if (!answers_ && !candidates_.empty()) {
        const link::SocketAddress next = candidates_[next_++ % candidates_.size()];
        if (!socket_.is_open() || candidates_.size() > 1 || next.to_text() != asked_.to_text()) {
            asked_ = next;
            readable_.stop();
            socket_ = controlplane::Descriptor(
                ::socket(next.any.sa_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
            if (::connect(socket_.get(), &next.any, next.size()) == 0) {
                readable_.start(socket_.get(), EV_READ);
            } else {
                socket_.reset();
            }
        }
    }
    ::send(socket_.get(), &kHello, sizeof kHello, 0);
    timer_.in(answers_ ? kAskEvery : kAskSilentEvery);
}

void RouterWatch::read_answer() {
    routing::WireHeader header{};
    if (::recv(socket_.get(), &header, sizeof header, 0) != sizeof header ||
        header.magic != routing::kMagic) {
        return;
    }
    heard_at_ = link::Clock::now();
    if (std::exchange(answers_, true)) {
        return;
    }
    has_told_of_silence_ = false;
    link::say("the router at " + asked_.to_text() + " answers");
    if (std::exchange(address_, asked_).value_or(asked_).to_text() != asked_.to_text()) {
        moved_();
    }
}

}  // namespace posthaste::gate
