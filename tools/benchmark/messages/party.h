// SPDX-License-Identifier: BSD-3-Clause
// One client of message-load: how it sends, and what it has seen.
#pragma once

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <vector>

#include "tools/benchmark/messages/client.h"
#include "tools/benchmark/messages/contents.h"

namespace message_load {

// A figure that other threads read.
class Shared {
  public:
    std::int64_t get() const { return value_.load(std::memory_order_acquire); }

    void set(std::int64_t value) { value_.store(value, std::memory_order_release); }

    // For a figure that one thread writes.
    void count() { set(get() + 1); }

    void count_atomically() { ++value_; }

  private:
    std::atomic<std::int64_t> value_ = 0;
};

class alignas(64) Party final : public Reader {
  public:
    // `news` is notified when the last message of a stream has come, or one that it has overtaken.
    Party(const Settings& settings,
          std::size_t index,
          const Contents& contents,
          std::condition_variable& news,
          Open open);

    Client& client() { return *client_; }

    // Sends the requests or the stream of the settings.
    void send(std::int64_t began_ns);
    void read(Bytes message) override;

    void fail() override { errors.count_atomically(); }

    // How long the messages after the warm-up took since they were sent or planned.
    void append_times(std::int64_t sender_began_ns, std::vector<std::int64_t>& times_ns);

    Shared sent;
    Shared errors;    // calls of the library that failed
    Shared received;  // intact and for the first time
    Shared early;     // answers during the warm-up
    Shared damaged;
    Shared repeated;
    Shared last_ns;  // when the last message or answer came

  private:
    using Number = Contents::Number;

    void ask_in_turn();
    void ask_without_waiting(Number number);
    void await_answers();
    void stream();
    void send_at_rate();
    void read_awaited_answer(Bytes answer);
    std::optional<Number> check(Bytes message);
    void record(std::int64_t time_ns);
    std::int64_t planned_ns(Number number) const;

    const Settings& settings_;
    const std::size_t index_;
    const Contents& contents_;
    std::condition_variable& news_;
    Shared began_ns_;
    std::vector<std::int64_t> arrivals_ns_;  // empty: evenly spaced
    Number awaited_;
    std::int64_t asked_ns_ = 0;
    std::vector<bool> seen_;
    bool ending_ = false;
    std::mutex times_mutex_;
    std::vector<std::int64_t> times_ns_;  // with a rate: plus the time when the sender began
    std::unique_ptr<Client> client_;      // last, since its threads call read()
};

}  // namespace message_load
