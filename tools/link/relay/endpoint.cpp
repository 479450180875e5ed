// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/relay/endpoint.h"

#include <fcntl.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>

namespace posthaste::link {

namespace {

class SocketEndpoint final : public Endpoint {
  public:
    SocketEndpoint(Descriptor socket, int error, Callback closing)
        : socket_(std::move(socket)), error_(error), closing_(std::move(closing)) {
        constexpr int kKeepAliveSeconds = 15;
        set(IPPROTO_TCP, TCP_NODELAY, 1);
        // A socket that was closed looks like one that was half closed, until it answers a probe.
        set(SOL_SOCKET, SO_KEEPALIVE, 1);
        set(IPPROTO_TCP, TCP_KEEPIDLE, kKeepAliveSeconds);
        set(IPPROTO_TCP, TCP_KEEPINTVL, kKeepAliveSeconds);
    }

    ~SocketEndpoint() override {
        if (closing_) {
            closing_();
        }
        if (!ends_well()) {
            set(SOL_SOCKET, SO_LINGER, linger{.l_onoff = 1, .l_linger = 0});
        }
    }

    [[nodiscard]] int input() const override { return socket_.get(); }

    [[nodiscard]] int output() const override { return socket_.get(); }

    void close_output() override { ::shutdown(socket_.get(), SHUT_WR); }

    [[nodiscard]] int earlier_error() const override { return error_; }

    [[nodiscard]] std::size_t bytes_in_kernel() const override {
        int count = 0;
        return ::ioctl(socket_.get(), SIOCOUTQ, &count) == 0 ? static_cast<std::size_t>(count) : 0;
    }

  private:
    template <typename Value>
    void set(int level, int option, Value value) {
        ::setsockopt(socket_.get(), level, option, &value, sizeof value);
    }

    Descriptor socket_;
    int error_;
    Callback closing_;
};

// Other processes may share the flags of these files, so it puts them back.
class StandardEndpoint final : public Endpoint {
  public:
    StandardEndpoint() {
        ::fcntl(STDIN_FILENO, F_SETFL, input_flags_ | O_NONBLOCK);
        ::fcntl(STDOUT_FILENO, F_SETFL, output_flags_ | O_NONBLOCK);
    }

    ~StandardEndpoint() override {
        ::fcntl(STDOUT_FILENO, F_SETFL, output_flags_);
        ::fcntl(STDIN_FILENO, F_SETFL, input_flags_);
    }

    [[nodiscard]] int input() const override { return STDIN_FILENO; }

    [[nodiscard]] int output() const override { return STDOUT_FILENO; }

    void close_output() override {
        ::shutdown(STDOUT_FILENO, SHUT_WR);

        struct stat status {};

        if (::fstat(STDOUT_FILENO, &status) == 0 && S_ISFIFO(status.st_mode)) {
            const Descriptor nothing(::open("/dev/null", O_WRONLY | O_CLOEXEC));
            ::fcntl(STDOUT_FILENO, F_SETFL, output_flags_);
            ::dup2(nothing.get(), STDOUT_FILENO);
        }
    }

  private:
    int input_flags_ = ::fcntl(STDIN_FILENO, F_GETFL);
    int output_flags_ = ::fcntl(STDOUT_FILENO, F_GETFL);
};

}  // namespace

std::unique_ptr<Endpoint> socket_endpoint(Descriptor socket, int error, Callback closing) {
    return std::make_unique<SocketEndpoint>(std::move(socket), error, std::move(closing));
}

std::unique_ptr<Endpoint> standard_endpoint() {
    return std::make_unique<StandardEndpoint>();
}

}  // namespace posthaste::link
