// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/relay/relay.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <array>
#include <cerrno>
#include "tools/daemon/log.h"

namespace posthaste::link {

namespace {

// Bytes that have come before a reset are passed on first, unless they stand still for so long.
constexpr Duration kLinger = 1s;
constexpr Duration kLingerStep = 10ms;
// An endpoint that is not being read or written is checked for errors this often.
constexpr Duration kErrorCheck = 250ms;

bool would_block() {
    return errno == EAGAIN || errno == EINTR;
}

}  // namespace

Relay::Relay(std::unique_ptr<Endpoint> endpoint,
             std::shared_ptr<Stream> stream,
             bool input_ended,
             Ended ended)
    : endpoint_(std::move(endpoint)),
      stream_(std::move(stream)),
      ended_(std::move(ended)),
      readable_([this] {
          read_input();
          update();
      }),
      writable_([this] { update(); }),
      errors_([this] {
          look_for_errors();
          update();
      }),
      linger_([this] { update(); }) {
    stream_->on_change([this] { update(); });
    endpoint_->on_exit([this] { update(); });
    if (input_ended) {
        input_ = State::ended;
    }
    if (const int error = endpoint_->earlier_error(); error != 0) {
        fail_output(error);
    }
    linger_.in(0s);
}

Relay::~Relay() {
    stream_->abort(Code::reset);
}

void Relay::write_output() {
    const ByteQueue& received = stream_->received();
    for (bool full = false; output_ == State::open && !received.empty() && !full;) {
        std::array<iovec, 16> room{};
        const std::span<iovec> parts = received.describe(0, room);
        const ssize_t count =
            ::writev(endpoint_->output(), parts.data(), static_cast<int>(parts.size()));
        if (count >= 0) {
            stream_->consume(static_cast<std::size_t>(count));
            endpoint_->traffic.written += static_cast<std::size_t>(count);
            used_at_ = ev_now(EV_DEFAULT);
        } else if (would_block()) {
            full = true;
        } else {
            fail_output(errno);
        }
    }
    if (output_ == State::open && !received.empty()) {
        writable_.start(endpoint_->output(), EV_WRITE);
        return;
    }
    writable_.stop();
    stream_->consume(received.size());
    if (output_ == State::open && stream_->is_complete()) {
        output_ = State::ended;
        endpoint_->close_output();
    }
}

// Linux reports a reset once, and as EPIPE if the other end had closed before.
void Relay::fail_output(int error) {
    output_ = State::failed;
    if (!endpoint_->is_process() && local_error_ == 0) {
        local_error_ = error;
        was_reset_ = error != EPIPE;
    }
}

void Relay::read_input() {
    if (input_ != State::open || !stream_->has_room()) {
        return;
    }
    const std::span<std::uint8_t> space = stream_->space();
    const ssize_t count = ::read(endpoint_->input(), space.data(), space.size());
    const int error = count < 0 && !would_block() ? errno : 0;
    const std::size_t bytes = count > 0 ? static_cast<std::size_t>(count) : 0;
    stream_->commit(bytes);
    endpoint_->traffic.read += bytes;
    used_at_ = ev_now(EV_DEFAULT);
    if (error != 0 || (count == 0 && was_reset_)) {
        input_ = State::failed;
        local_error_ = local_error_ != 0 ? local_error_ : error;
    } else if (count == 0) {
        input_ = State::ended;
    }
}

// The stream of a command ends with its process, so that the status can follow the output.
void Relay::finish_stream() {
    if (input_ == State::open && endpoint_->is_exhausted()) {
        complain(
            "a command exited and its stream closed while a child still had its output open; let "
            "the command wait for its children");
        input_ = State::ended;
    }
    const bool runs = endpoint_->is_process() && !endpoint_->exit_code();
    if (input_ == State::ended && !runs && !std::exchange(finished_, true)) {
        stream_->finish(endpoint_->exit_code().value_or(Code::done));
    }
}

void Relay::look_for_errors() {
    const bool is_socket = endpoint_->input() == endpoint_->output();
    if (endpoint_->is_process() || (output_ != State::open && !is_socket)) {
        return;
    }
    // A socket also hangs up when both directions have ended well.
    pollfd watched{.fd = endpoint_->output()};
    if (::poll(&watched, 1, 0) == 1 &&
        (watched.revents & (is_socket ? POLLERR : POLLERR | POLLHUP)) != 0) {
        int error = 0;
        socklen_t size = sizeof error;
        ::getsockopt(watched.fd, SOL_SOCKET, SO_ERROR, &error, &size);
        fail_output(error != 0 ? error : EPIPE);
    }
}

bool Relay::may_linger() {
    const Time now = Clock::now();
    const std::uint64_t progress =
        traffic().written - endpoint_->bytes_in_kernel() + stream_->delivered_bytes();
    if (!progress_at_ || progress != progress_ || stream_->is_in_outage()) {
        progress_ = progress;
        progress_at_ = now;
    }
    linger_.in(stream_->is_in_outage() ? kErrorCheck : kLingerStep);
    return now - *progress_at_ < kLinger;
}

std::optional<Relay::Result> Relay::after_local_failure() {
    if (input_ == State::ended) {
        stream_->stop(Code::reset);  // the peer still gets the end of what was sent
    }
    const bool is_over = stream_->end() || (input_ == State::failed && stream_->is_delivered());
    return is_over || !may_linger() ? std::optional(Result{Code::reset, local_error_})
                                    : std::nullopt;
}

std::optional<Relay::Result> Relay::after_end_of_stream(Code code) {
    if (code == Code::not_listed) {
        return Result{code};
    }
    const bool ends_well =
        stream_->is_complete() && (code == Code::done || command_status(code) != 0);
    // Nobody reads the output of a command any more, so it might never take the rest of its input.
    const bool is_whole = stream_->is_complete() && code != Code::reset && !endpoint_->is_process();
    if (is_whole && !stream_->received().empty()) {
        return std::nullopt;
    }
    // Closing a socket with input that was not read resets it.
    const bool may_close = ends_well && input_ == State::ended;
    if (!may_close && (!stream_->received().empty() || endpoint_->bytes_in_kernel() != 0) &&
        (may_linger() || is_whole)) {
        return std::nullopt;
    }
    const bool has_exited = endpoint_->exit_code() && input_ == State::ended;
    if (ends_well || has_exited) {
        endpoint_->end_well();
    }
    return Result{ends_well || code != Code::done ? code : Code::reset};
}

void Relay::update() {
    if (const std::optional<Code> code = endpoint_->exit_code(); code && output_ != State::ended) {
        output_ = State::failed;
        stream_->stop(*code);
    }
    write_output();
    finish_stream();
    const bool reads = input_ == State::open && stream_->has_room();
    if (reads) {
        readable_.start(endpoint_->input(), EV_READ);
    } else {
        readable_.stop();
    }
    if (reads && endpoint_->input() == endpoint_->output() && output_ == State::open) {
        errors_.stop();  // reading finds them
    } else if (!errors_.is_running()) {
        errors_.every(kErrorCheck);
    }
    const std::optional<Result> result = local_error_ != 0 ? after_local_failure()
                                         : stream_->end()  ? after_end_of_stream(*stream_->end())
                                                           : std::nullopt;
    if (result) {
        const Ended tell = ended_;
        tell(*result);
    }
}

}  // namespace posthaste::link
