// SPDX-License-Identifier: BSD-3-Clause
// What message-load needs of a client library.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>

namespace message_load {

using Bytes = std::span<const std::uint8_t>;

// Which of the receivers gets a message.
enum class To { agent, capability, all };

struct Settings {
    std::string host = "127.0.0.1";
    std::size_t port = 0;  // 0: the library's default
    std::string name = "bench/load";
    To to = To::capability;
    bool requests = false;  // the clients ask and answer
    bool receives = false;
    std::size_t clients = 1;
    std::size_t bytes = 100;
    std::size_t count = 0;  // of each sender; 0: it sends for send_ms
    std::size_t send_ms = 400;
    std::size_t patience_ms = 2'000;
    // For libnats.
    bool synchronous = false;
    bool buffered_replies = false;
    std::size_t io_buffer = 0;  // 0: the library's default
};

constexpr int kTimeoutMs = 20'000;  // of a request or a flush

// Gets messages or answers, from one thread at a time.
class Reader {
  public:
    virtual ~Reader() = default;
    virtual void read(Bytes message) = 0;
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
    virtual bool send(Bytes message) = 0;
    virtual bool flush() = 0;
    virtual void end() = 0;
};

std::unique_ptr<Client> open_posthaste(const Settings& settings, Reader& reader);
std::unique_ptr<Client> open_nats(const Settings& settings, Reader& reader);

}  // namespace message_load
