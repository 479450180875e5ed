// SPDX-License-Identifier: BSD-3-Clause
// Relay: copies bytes between an endpoint and a stream, and passes on half-close and reset.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "tools/daemon/events.h"
#include "tools/link/quic/stream.h"
#include "tools/link/relay/endpoint.h"

namespace posthaste::link {

class Relay {
  public:
    struct Result {
        Code code = Code::done;
        int local_error = 0;  // errno, if the endpoint has failed
    };

    // It may destroy the relay. A relay that is destroyed before that resets both sides.
    using Ended = std::function<void(const Result&)>;

    // `input_ended`: the stream has all that the endpoint will give, but not the end.
    Relay(std::unique_ptr<Endpoint> endpoint,
          std::shared_ptr<Stream> stream,
          bool input_ended,
          Ended ended);
    ~Relay();

    [[nodiscard]] const Traffic& traffic() const { return endpoint_->traffic; }

    // When bytes have last passed, as ev_now() tells it.
    [[nodiscard]] ev_tstamp used_at() const { return used_at_; }

  private:
    enum class State : std::uint8_t { open, ended, failed };

    void update();
    void write_output();
    void read_input();
    void finish_stream();
    void fail_output(int error);
    void look_for_errors();
    // Each returns the result once nothing more is worth waiting for.
    [[nodiscard]] std::optional<Result> after_local_failure();
    [[nodiscard]] std::optional<Result> after_end_of_stream(Code code);
    [[nodiscard]] bool may_linger();

    std::unique_ptr<Endpoint> endpoint_;
    std::shared_ptr<Stream> stream_;
    Ended ended_;
    State input_ = State::open;
    State output_ = State::open;
    bool finished_ = false;  // the stream was told of the end of the input
    int local_error_ = 0;
    bool was_reset_ = false;  // so the end of the input is no half-close
    ev_tstamp used_at_ = ev_now(EV_DEFAULT);
    std::uint64_t progress_ = 0;  // as may_linger() has last seen it
    std::optional<Time> progress_at_;
    DescriptorWatch readable_;
    DescriptorWatch writable_;
    Timer errors_;
    Timer linger_;
};

}  // namespace posthaste::link
