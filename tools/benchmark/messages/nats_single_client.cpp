// SPDX-License-Identifier: BSD-3-Clause
// A minimal NATS client in which the calling thread reads and writes the socket, as in Posthaste's
// back end. It separates the cost of nats-server from that of libnats's threads. It never
// reconnects.
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <unistd.h>

#include <charconv>
#include <csignal>
#include <cstring>
#include <stdexcept>
#include <vector>

#include "tools/benchmark/messages/client.h"
#include "tools/benchmark/messages/jetstream.h"
#include "tools/benchmark/messages/slow_work.h"

namespace message_load {
namespace {

constexpr std::string_view kLineEnd = "\r\n";
constexpr std::string_view kTlsScheme = "tls://";
constexpr std::size_t kDefaultPort = 4222;
constexpr std::size_t kWriteBytes = 60'000;
constexpr std::size_t kReadBytes = 262'144;
constexpr std::size_t kIdleReadBytes = 4'096;

void check(bool succeeded, const char* step) {
    if (!succeeded) {
        throw std::runtime_error(std::string("single-threaded NATS client: cannot ") + step);
    }
}

class NatsSingleClient final : public Client {
  public:
    NatsSingleClient(const Settings& settings, std::size_t index, Reader& reader)
        : settings_(settings),
          reader_(reader),
          names_(settings.all_names()),
          inbox_("_INBOX." + std::to_string(getpid()) + "." + std::to_string(index)),
          input_(2 * settings.bytes + (settings.idle ? kIdleReadBytes : kReadBytes)) {
        connect();
        const std::string group = settings.to == To::capability ? " providers" : "";
        const bool pulls = settings.receives && settings.work_ms != 0;
        output_ = "CONNECT {\"verbose\":false,\"pedantic\":false}\r\nSUB " +
                  (settings.receives && !pulls ? settings.subject() + group : inbox_) + " 1\r\n";
        if (pulls) {
            pull();
        }
        check(flush(), "subscribe");
    }

    ~NatsSingleClient() override { close(socket_); }

    std::string address() const override { return settings_.name; }

    void serve() override {
        while (read_input()) {
        }
    }

    bool request(Bytes message) override { return ask(message) && await_increase(messages_); }

    bool ask(Bytes message) override {
        return settings_.work_ms == 0
                   ? publish(settings_.name, inbox_, message)
                   : publish(std::string(jetstream::kRequestPrefix) + inbox_, "", message);
    }

    void work(std::int64_t until_ns) override {
        if (write_output() &&
            ((tls_ && SSL_has_pending(tls_.get()) == 1) || await_readable(socket_, until_ns))) {
            read_input();
        }
    }

    bool send(Bytes message) override {
        return publish(names_.next(), "", message) && (settings_.rate == 0 || write_output());
    }

    bool flush() override {
        output_ += "PING\r\n";
        return await_increase(pongs_);
    }

    void end() override { shutdown(socket_, SHUT_RDWR); }

    int descriptor() const override { return socket_; }

  private:
    void connect() {
        std::signal(SIGPIPE, SIG_IGN);
        const bool secure = settings_.host.starts_with(kTlsScheme);
        const std::string host = settings_.host.substr(secure ? kTlsScheme.size() : 0);
        const std::size_t port = settings_.port == 0 ? kDefaultPort : settings_.port;
        sockaddr_in server{AF_INET, htons(static_cast<std::uint16_t>(port)), {}, {}};
        check(inet_pton(AF_INET, host.c_str(), &server.sin_addr) == 1, "parse the IPv4 address");
        const int on = 1;
        setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        check(::connect(socket_, reinterpret_cast<const sockaddr*>(&server), sizeof server) == 0,
              "connect");
        check(await_increase(greetings_), "read INFO");
        if (secure) {
            start_tls(host);
        }
    }

    void start_tls(const std::string& host) {
        static SSL_CTX* const context = SSL_CTX_new(TLS_client_method());
        static const bool ready =
            context != nullptr && SSL_CTX_set_default_verify_paths(context) == 1;
        tls_.reset(ready ? SSL_new(context) : nullptr);
        check(tls_ != nullptr, "set up TLS");
        SSL_set_verify(tls_.get(), SSL_VERIFY_PEER, nullptr);
        SSL_set_read_ahead(tls_.get(), 1);
        check(X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(tls_.get()), host.c_str()) == 1 &&
                  SSL_set_fd(tls_.get(), socket_) == 1 && SSL_connect(tls_.get()) == 1,
              "complete the TLS handshake");
    }

    bool await_increase(const std::size_t& counter) {
        const std::size_t before = counter;
        while (write_output() && counter == before && read_input()) {
        }
        return counter != before;
    }

    bool publish(std::string_view subject, std::string_view reply, Bytes data) {
        output_.append("PUB ").append(subject).append(" ").append(reply).append(" ");
        output_.append(std::to_string(data.size())).append(kLineEnd);
        output_.append(reinterpret_cast<const char*>(data.data()), data.size()).append(kLineEnd);
        return output_.size() < kWriteBytes || write_output();
    }

    bool write_output() {
        for (std::string_view rest = output_; !rest.empty();) {
            const ssize_t written =
                tls_ ? SSL_write(tls_.get(), rest.data(), static_cast<int>(rest.size()))
                     : ::send(socket_, rest.data(), rest.size(), 0);
            if (written <= 0) {
                return false;
            }
            rest.remove_prefix(static_cast<std::size_t>(written));
        }
        output_.clear();
        return true;
    }

    // Reads once, and sends all resulting replies together. False: the connection has ended.
    bool read_input() {
        char* const tail = input_.data() + used_;
        const std::size_t room = input_.size() - used_;
        const ssize_t count = tls_ ? SSL_read(tls_.get(), tail, static_cast<int>(room))
                                   : recv(socket_, tail, room, 0);
        if (count <= 0) {
            return false;
        }
        std::string_view rest(input_.data(), used_ + static_cast<std::size_t>(count));
        while (const std::size_t length = handle_operation(rest)) {
            rest.remove_prefix(length);
        }
        used_ = rest.size();
        if (rest.data() != input_.data()) {
            std::memmove(input_.data(), rest.data(), used_);
        }
        return write_output();
    }

    // Returns the length of the first operation in the input, or 0 if it is incomplete.
    std::size_t handle_operation(std::string_view input) {
        const std::string_view line = input.substr(0, input.find(kLineEnd));
        if (line.size() == input.size()) {
            return 0;
        }
        const std::size_t head = line.size() + kLineEnd.size();
        if (!line.starts_with("MSG ")) {
            greetings_ += line.starts_with("INFO ") ? 1U : 0U;
            pongs_ += line == "PONG" ? 1U : 0U;
            output_ += line == "PING" ? "PONG\r\n" : "";
            return head;
        }
        const std::string_view fields = line.substr(0, line.rfind(' '));  // all but the size
        std::size_t bytes = 0;
        std::from_chars(line.data() + fields.size() + 1, line.data() + line.size(), bytes);
        const std::size_t length = head + bytes + kLineEnd.size();
        if (input.size() < length) {
            return 0;
        }
        const Bytes data(reinterpret_cast<const std::uint8_t*>(input.data() + head), bytes);
        ++messages_;
        if (settings_.receives && settings_.work_ms != 0) {
            const std::string_view rest = fields.substr(fields.find(' ') + 1);
            work_on(rest.substr(0, rest.find(' ')), fields.substr(fields.rfind(' ') + 1), data);
        } else if (settings_.requests && settings_.receives) {
            publish(fields.substr(fields.rfind(' ') + 1), "", data);
        } else {
            reader_.read(data);
        }
        return length;
    }

    void pull() {
        output_.append("PUB ").append(jetstream::kPullSubject).append(" ").append(inbox_);
        output_.append(" 1\r\n").append(jetstream::kPullOne).append(kLineEnd);
    }

    // The reply, the next pull and the ACK leave in one write.
    void work_on(std::string_view subject, std::string_view ack_subject, Bytes request) {
        simulate_work(settings_, request);
        publish(subject.substr(jetstream::kRequestPrefix.size()), "", request);
        pull();
        publish(ack_subject, "", {});
    }

    const Settings& settings_;
    Reader& reader_;
    Rotation<std::string> names_;
    const std::string inbox_;
    const int socket_ = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    std::unique_ptr<SSL, decltype(&SSL_free)> tls_{nullptr, SSL_free};
    std::vector<char> input_;
    std::size_t used_ = 0;
    std::string output_;
    std::size_t greetings_ = 0;
    std::size_t pongs_ = 0;
    std::size_t messages_ = 0;
};

const bool kHasNatsSingle = add_library<NatsSingleClient>("nats-single");

}  // namespace
}  // namespace message_load
