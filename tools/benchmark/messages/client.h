// SPDX-License-Identifier: BSD-3-Clause
// What message-load needs of a client library.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/benchmark/messages/clock.h"

namespace message_load {

using Bytes = std::span<const std::uint8_t>;

// Which of the receivers gets a message.
enum class To { agent, capability, all };

struct Settings {
    std::string host = "127.0.0.1";
    std::size_t port = 0;  // 0: the library's default
    std::string name = "bench/load";
    std::size_t names = 1;  // of a stream, whose messages go to each in turn
    To to = To::capability;
    bool requests = false;  // the clients ask and answer
    bool receives = false;
    bool idle = false;  // receivers that get nothing
    std::size_t clients = 1;
    std::size_t receivers = 1;  // in all processes
    std::size_t bytes = 100;
    std::size_t least_bytes = 0;  // 0: all messages have one length
    std::size_t count = 0;        // of each sender; 0: it sends for duration_ms()
    std::size_t warm_ms = 0;
    std::size_t send_ms = 400;
    std::size_t rate = 0;  // messages a second; 0: as fast as possible
    std::size_t in_flight = 1;
    std::size_t work_ms = 0;  // median service time of a request
    std::size_t stop_at = 0;
    std::size_t patience_ms = 2'000;
    bool acknowledged = false;  // Posthaste: PH_ACKNOWLEDGE instead of the default
    // For libnats.
    bool synchronous = false;
    bool buffered_requests = false;
    bool buffered_replies = false;
    std::size_t io_buffer = 0;  // 0: the library's default

    std::size_t duration_ms() const { return warm_ms + send_ms; }

    [[nodiscard]] std::vector<std::string> all_names() const {
        std::vector<std::string> all;
        for (std::size_t i = 0; i < names; ++i) {
            all.push_back(names == 1 ? name : name + "." + std::to_string(i));
        }
        return all;
    }

    // The NATS subject that covers all names.
    [[nodiscard]] std::string subject() const { return names == 1 ? name : name + ".*"; }

    // The client uses ask() and work() instead of request() and serve().
    bool has_event_loop() const {
        return idle || (requests && !receives && (rate != 0 || in_flight > 1));
    }
};

// Hands out destinations in turn.
template <class Destination>
class Rotation {
  public:
    explicit Rotation(std::vector<Destination> all) : all_(std::move(all)) {}

    const Destination& next() {
        at_ = at_ + 1 < all_.size() ? at_ + 1 : 0;
        return all_[at_];
    }

  private:
    std::vector<Destination> all_;
    std::size_t at_ = 0;
};

constexpr int kTimeoutMs = 20'000;  // of a request or a flush

// Gets messages or answers, from one thread at a time.
class Reader {
  public:
    virtual ~Reader() = default;
    virtual void read(Bytes message) = 0;
    // A request of Client::ask() has failed.
    virtual void fail() = 0;
};

// An agent or a connection. Constructors throw std::runtime_error.
class Client {
  public:
    virtual ~Client() = default;

    // What senders must have as Settings::name to reach this receiver.
    virtual std::string address() const = 0;
    // Gives messages to the reader, and answers requests with their own data. Returns after end(),
    // or at once if a thread of the library does the work.
    virtual void serve() = 0;
    // Gives the answer to the reader. False: none came.
    virtual bool request(Bytes message) = 0;
    // Begins a request. Its answer goes to the reader, which may call this function.
    virtual bool ask(Bytes message) = 0;
    // Sends the requests that were begun, and takes answers. Returns at that time or earlier.
    virtual void work(std::int64_t until_ns) = 0;
    virtual bool send(Bytes message) = 0;
    virtual bool flush() = 0;
    virtual void end() = 0;

    // An idle client needs work() when this is readable, and at that time.
    virtual int descriptor() const { return kNoDescriptor; }

    virtual std::int64_t due_ns() const { return kNever; }
};

// `index`: of the client in its process.
using Open = std::unique_ptr<Client> (*)(const Settings&, std::size_t index, Reader&);

// The back ends that the program is linked with, by their names. Each one adds itself.
inline std::map<std::string_view, Open>& libraries() {
    static std::map<std::string_view, Open> linked;
    return linked;
}

template <class BackEnd>
bool add_library(std::string_view name) {
    const Open open = [](const Settings& settings, std::size_t index, Reader& reader) {
        return std::unique_ptr<Client>(std::make_unique<BackEnd>(settings, index, reader));
    };
    return libraries().emplace(name, open).second;
}

}  // namespace message_load
